import NIOCore

/// The sender and the receiver of a consensus message. The address consists of IDs rather than names, so a member never
/// accepts a message for an earlier member with the same name.
package struct ConsensusAddress: Equatable, Sendable {
    package var cluster: ClusterID
    package var sender: ServerUID
    /// The member that the message is for.
    package var target: ServerUID

    package init(cluster: ClusterID, sender: ServerUID, target: ServerUID) {
        self.cluster = cluster
        self.sender = sender
        self.target = target
    }
}

extension ConsensusMessage {
    package var frameType: FrameType {
        switch self {
        case .appendEntries: .appendEntries
        case .appendReply: .appendReply
        case .commitNotice: .commitNotice
        case .voteRequest: .voteRequest
        case .voteReply: .voteReply
        case .readRound: .readRound
        case .readRoundReply: .readRoundReply
        case .readIndexRequest: .readIndexRequest
        case .readIndexReply: .readIndexReply
        case .timeoutNow: .timeoutNow
        case .removed: .removed
        case .installSnapshot: .installSnapshot
        }
    }

    /// Appends the frame. After an `appendEntries` the caller must send `entryBytes` bytes of encoded entries, which
    /// the frame's length includes.
    package func encodeFrame(to address: ConsensusAddress, entryBytes: Int = 0, into buffer: inout ByteBuffer) {
        buffer.writeFields(limit: Self.frameByteCountMax) { fields in
            fields.writeFrame(frameType, following: entryBytes) { fields in
                fields.write(address.cluster)
                fields.write(address.sender)
                fields.write(address.target)
                encode(into: &fields)
            }
        }
    }

    /// The maximum size of a frame, excluding any entries.
    private static let frameByteCountMax = 128

    @inline(__always)
    private func encode(into fields: inout FieldWriter) {
        switch self {
        case .appendEntries(let message):
            fields.write(message.term.rawValue)
            fields.write(message.previousIndex.rawValue)
            fields.write(message.previousTerm.rawValue)
            fields.write(message.commitIndex.rawValue)
            fields.write(UInt32(message.count))
        case .appendReply(let message): message.encode(into: &fields)
        case .commitNotice(let message):
            fields.write(message.term.rawValue)
            fields.write(message.commitIndex.rawValue)
        case .voteRequest(let message):
            fields.write(message.term.rawValue)
            fields.write(message.kind.rawValue)
            fields.write(message.lastIndex.rawValue)
            fields.write(message.lastTerm.rawValue)
        case .voteReply(let message):
            fields.write(message.term.rawValue)
            fields.write(message.kind.rawValue)
            fields.write(message.granted)
        case .readRound(let message), .readRoundReply(let message):
            fields.write(message.term.rawValue)
            fields.write(message.round)
        case .readIndexRequest(let message):
            fields.write(message.term.rawValue)
            fields.write(message.id)
        case .readIndexReply(let message):
            fields.write(message.term.rawValue)
            fields.write(message.id)
            fields.write(message.index != nil)
            fields.write((message.index ?? .zero).rawValue)
        case .timeoutNow(let message): fields.write(message.term.rawValue)
        case .removed(let message):
            fields.write(message.term.rawValue)
            fields.write(message.committedIndex.rawValue)
        case .installSnapshot(let message):
            fields.write(message.term.rawValue)
            fields.write(message.index.rawValue)
            fields.write(message.indexTerm.rawValue)
        }
    }

    /// Reads the body of a frame.
    ///
    /// - Returns: `nil` if the frame is not a consensus message. `rest` is the unread end of the body. For
    ///   `appendEntries`, `rest` contains the encoded entries, which have not been verified. For other messages, `rest`
    ///   contains any fields that a newer version has added.
    package static func decode(
        _ type: FrameType, body: ByteBuffer
    ) throws(WireError) -> (message: ConsensusMessage, address: ConsensusAddress, rest: ByteBuffer)? {
        guard type.isConsensus else { return nil }
        var rest = body
        return try read(type, from: &rest).map { ($0.message, $0.address, rest) }
    }

    /// Decodes a message like `decode(_:body:)`, but consumes the message from `body` and leaves the unread bytes
    /// there.
    package static func read(
        _ type: FrameType, from body: inout ByteBuffer
    ) throws(WireError) -> (message: ConsensusMessage, address: ConsensusAddress)? {
        var count = 0
        defer { body.moveReaderIndex(forwardBy: count) }
        return try body.withUnsafeReadableBytes { (bytes) throws(WireError) in
            var reader = FieldReader(bytes)
            let address = ConsensusAddress(
                cluster: try reader.identifier(), sender: try reader.identifier(), target: try reader.identifier())
            guard let message = try decodeBody(type, from: &reader) else { return nil }
            count = reader.count
            return (message, address)
        }
    }

    @inline(__always)
    private static func decodeBody(
        _ type: FrameType, from reader: inout FieldReader
    ) throws(WireError) -> ConsensusMessage? {
        switch type {
        case .appendEntries: .appendEntries(try AppendEntries(from: &reader))
        case .appendReply: .appendReply(try AppendReply(from: &reader))
        case .commitNotice:
            .commitNotice(CommitNotice(term: try reader.term(), commitIndex: try reader.index()))
        case .voteRequest:
            .voteRequest(try VoteRequest(from: &reader))
        case .voteReply: .voteReply(try VoteReply(from: &reader))
        case .readRound: .readRound(ReadRound(term: try reader.term(), round: try reader.integer()))
        case .readRoundReply: .readRoundReply(ReadRound(term: try reader.term(), round: try reader.integer()))
        case .readIndexRequest:
            .readIndexRequest(ReadIndexRequest(term: try reader.term(), id: try reader.integer()))
        case .readIndexReply: .readIndexReply(try ReadIndexReply(from: &reader))
        case .timeoutNow: .timeoutNow(TimeoutNow(term: try reader.term()))
        case .removed: .removed(Removed(term: try reader.term(), committedIndex: try reader.index()))
        case .installSnapshot:
            .installSnapshot(
                InstallSnapshot(term: try reader.term(), index: try reader.index(), indexTerm: try reader.term()))
        default: nil
        }
    }
}

extension AppendEntries {
    init(from reader: inout FieldReader) throws(WireError) {
        let term = try reader.term()
        let previousIndex = try reader.index()
        let previousTerm = try reader.term()
        let commitIndex = try reader.index()
        let count: UInt32 = try reader.integer()
        guard reader.remaining / EntryHeader.byteCount >= Int(count) else {
            throw WireError(.malformed, "\(count) entries announced, \(reader.remaining) bytes follow")
        }
        self.init(
            term: term, previousIndex: previousIndex, previousTerm: previousTerm, commitIndex: commitIndex,
            count: Int(count))
    }
}

extension AppendReply {
    func encode(into fields: inout FieldWriter) {
        fields.write(term.rawValue)
        switch outcome {
        case .matched(let index):
            fields.write(UInt8(0))
            fields.write(index.rawValue)
        case .conflict(let probe, let probeTerm, let lastIndex):
            fields.write(UInt8(1))
            fields.write(probe.rawValue)
            fields.write(probeTerm.rawValue)
            fields.write(lastIndex.rawValue)
        case .stale: fields.write(UInt8(2))
        }
    }

    init(from reader: inout FieldReader) throws(WireError) {
        let term = try reader.term()
        switch try reader.integer(as: UInt8.self) {
        case 0: self.init(term: term, outcome: .matched(try reader.index()))
        case 1:
            self.init(
                term: term,
                outcome: .conflict(
                    probe: try reader.index(), probeTerm: try reader.term(), lastIndex: try reader.index()))
        case 2: self.init(term: term, outcome: .stale)
        case let outcome: throw WireError(.malformed, "unknown outcome \(outcome) of an append")
        }
    }
}

extension VoteRequest.Kind {
    init(from reader: inout FieldReader) throws(WireError) {
        let number: UInt8 = try reader.integer()
        guard let kind = Self(rawValue: number) else { throw WireError(.malformed, "unknown kind of vote \(number)") }
        self = kind
    }
}

extension VoteRequest {
    init(from reader: inout FieldReader) throws(WireError) {
        let term = try reader.term()
        let kind = try Kind(from: &reader)
        self.init(kind: kind, term: term, lastIndex: try reader.index(), lastTerm: try reader.term())
    }
}

extension VoteReply {
    init(from reader: inout FieldReader) throws(WireError) {
        let term = try reader.term()
        let kind = try VoteRequest.Kind(from: &reader)
        self.init(kind: kind, term: term, granted: try reader.bool())
    }
}

extension ReadIndexReply {
    init(from reader: inout FieldReader) throws(WireError) {
        let term = try reader.term()
        let id: UInt64 = try reader.integer()
        let leads = try reader.bool()
        let index = try reader.index()
        self.init(term: term, id: id, index: leads ? index : nil)
    }
}
