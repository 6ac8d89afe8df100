import NIOCore

/// A checksum of the results that a member computed from a range of its Raft log. Members compare their checksums to
/// detect divergence.
///
/// Members that run the same executable and state machine version must have equal replies and states, because they
/// apply the same entries.
package struct MemberDigest: Equatable, Sendable {
    package enum Subject: UInt8, Sendable {
        /// The checksum covers the state machine's replies to the commands from index `first` through `last`.
        case replies = 0
        /// The checksum covers the state machine's state after the log entry at index `last`.
        case state = 1
    }

    package var address: ConsensusAddress
    /// What the checksum covers.
    package var subject: Subject
    /// The first entry of the range. For a state checksum, which depends on all earlier entries, `first` equals `last`.
    package var first: LogIndex
    /// The last entry of the range.
    package var last: LogIndex
    /// The term of the last entry. If two members have the same term at that index, their logs match up to the index.
    /// The term is zero in a message that has no checksum and only announces `nextState`.
    package var term: Term
    /// The version of the state machine that was in use for the whole range.
    package var version: MachineVersion
    package var checksum: UInt32
    /// The index after which the members should next compare their states, if any. Only the leader sets this field.
    package var nextState: LogIndex?

    package init(
        address: ConsensusAddress, subject: Subject, first: LogIndex, last: LogIndex, term: Term,
        version: MachineVersion,
        checksum: UInt32, nextState: LogIndex? = nil
    ) {
        self.address = address
        self.subject = subject
        self.first = first
        self.last = last
        self.term = term
        self.version = version
        self.checksum = checksum
        self.nextState = nextState
    }
}

extension MemberDigest: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeLittle(subject.rawValue)
        buffer.writeLittle(first.rawValue)
        buffer.writeLittle(last.rawValue)
        buffer.writeLittle(term.rawValue)
        buffer.writeLittle(version.rawValue)
        buffer.writeLittle(checksum)
        buffer.writeLittle((nextState ?? .zero).rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let address = try ConsensusAddress(from: &reader)
        let number: UInt8 = try reader.integer()
        guard let subject = Subject(rawValue: number) else {
            throw WireError(.malformed, "a digest of something unknown: \(number)")
        }
        let (first, last) = (try reader.index(), try reader.index())
        guard first > .zero, first <= last else {
            throw WireError(.malformed, "a digest of entries \(first) to \(last)")
        }
        self.init(
            address: address, subject: subject, first: first, last: last, term: try reader.term(),
            version: MachineVersion(try reader.integer()), checksum: try reader.integer())
        let next = try reader.index()
        nextState = next == .zero ? nil : next
    }
}
