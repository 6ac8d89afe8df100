import NIOCore

extension PeerMessage {
    /// The body of a ping and of a pong.
    ///
    /// The digest lets two nodes notice that they disagree about the leaders of the clusters they share. It is a sum,
    /// so the order does not matter, and a change costs one subtraction and one addition.
    public struct Ping: Equatable, Sendable {
        /// A number that the pong repeats.
        public var sequence: UInt64
        /// The sum, with wrap-around, of a hash of each shared cluster's identity, term and leader.
        public var digest: UInt64
        /// How many clusters are in the sum.
        public var count: UInt32
        /// The newest durable batch of the sender's write-ahead log. The number never falls: a node that sends a lower
        /// one after a restart has lost part of its log, and with it votes and acknowledgements.
        public var lastBatch: UInt64
        /// Whether the sender has no room for commands, so that other nodes should lead. `nil` from a node of an older
        /// release, which does not know the frame types added with this field either.
        public var isFull: Bool?
        /// The sender's wall clock, in nanoseconds since 1970. After the clock has jumped, the old time is continued
        /// until the new one has lasted for ten seconds. `nil` from a node of an older release. Only sent together with
        /// `isFull`.
        public var wallClock: UInt64?
        /// Identifies the sender's program by a checksum. `nil` until the sender has computed it, and from a node of an
        /// older release, which does not know the frame types added with this field either. Only sent together with
        /// `wallClock`.
        public var program: UInt64?
        /// How much the sender's clusters may grow. It follows `program`, for which 0 then means `nil`.
        package var room = Room()

        public init(
            sequence: UInt64, digest: UInt64, count: UInt32, lastBatch: UInt64, isFull: Bool? = nil,
            wallClock: UInt64? = nil, program: UInt64? = nil
        ) {
            self.isFull = isFull
            self.wallClock = wallClock
            self.program = program
            self.sequence = sequence
            self.digest = digest
            self.count = count
            self.lastBatch = lastBatch
        }
    }
}

extension PeerMessage.Ping {
    init(from reader: inout WireReader) throws(WireError) {
        self.init(
            sequence: try reader.integer(), digest: try reader.integer(), count: try reader.integer(),
            lastBatch: try reader.position(as: "batch"))
        isFull = reader.remaining > 0 ? try reader.bool() : nil
        wallClock = reader.remaining > 0 ? try reader.integer() : nil
        program = reader.remaining > 0 ? try reader.integer() : nil
        guard reader.remaining > 0 else { return }
        room = try Room(from: &reader)
        if program == 0 { program = nil }
    }
}
