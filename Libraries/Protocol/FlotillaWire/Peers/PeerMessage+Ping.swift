import NIOCore

extension PeerMessage {
    /// The body of a ping and of a pong.
    ///
    /// The digest lets two nodes detect that they disagree about the leaders of their shared clusters. The digest is a
    /// sum, so the order of the clusters does not matter, and an update costs one subtraction and one addition.
    package struct Ping: Equatable, Sendable {
        /// The ping's sequence number, which the pong repeats.
        package var sequence: UInt64
        /// The sum, with wrap-around, of a hash of each shared cluster's ID, term and leader.
        package var digest: UInt64
        /// The number of clusters that `digest` covers.
        package var count: UInt32
        /// The number of the newest durable batch in the sender's write-ahead log. The number never decreases. A node
        /// that reports a lower number after a restart has lost part of its log, including votes and acknowledgements.
        package var lastBatch: UInt64
        /// Whether the sender lacks the capacity for commands, so that other nodes should host the leaders.
        package var isFull: Bool
        /// The sender's wall clock in nanoseconds since 1970. After a clock jump, the sender extrapolates the old time
        /// until the new time has persisted for ten seconds.
        package var wallClock: UInt64
        /// A checksum that identifies the sender's executable, or `nil` until the sender has computed the checksum.
        package var program: UInt64?
        /// The sender's free memory and disk space. This field follows `program` on the wire, so a `nil` program is
        /// encoded as 0 when this field is present.
        package var freeCapacity = FreeCapacity()

        package init(
            sequence: UInt64, digest: UInt64, count: UInt32, lastBatch: UInt64, isFull: Bool, wallClock: UInt64,
            program: UInt64? = nil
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
            lastBatch: try reader.position(as: "batch"), isFull: try reader.bool(), wallClock: try reader.integer())
        program = reader.remaining > 0 ? try reader.integer() : nil
        guard reader.remaining > 0 else { return }
        freeCapacity = try FreeCapacity(from: &reader)
        try freeCapacity.readAdditions(from: &reader)
        if program == 0 { program = nil }
    }
}
