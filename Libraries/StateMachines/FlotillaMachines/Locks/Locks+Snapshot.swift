import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// A snapshot is a single chunk that lists the locks, sorted by name. Each lock is encoded as its name, the holder's
/// session, the token, and the list of waiting sessions.
///
/// If the state uses a feature of version 1, a second part follows. That part contains `raisedToken` and, for each
/// lock, the index of its grant and the ticket and name of each claim.
extension Locks: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        let sorted = locks.sorted { $0.key < $1.key }
        buffer.writeList(sorted) { buffer, entry in
            buffer.writeText(entry.key)
            entry.value.claims[0].session.encode(into: &buffer)
            buffer.writeLittle(entry.value.token.rawValue)
            buffer.writeList(Array(entry.value.claims.dropFirst())) { $1.session.encode(into: &$0) }
        }
        let hasMore = sorted.contains { $0.value.claims.contains { $0 != Claim(session: $0.session) } }
        guard hasMore || raisedToken > .zero else { return }
        buffer.writeLittle(raisedToken.rawValue)
        for (_, lock) in sorted {
            buffer.writeLittle(lock.since.rawValue)
            for claim in lock.claims {
                buffer.writeLittle(claim.ticket)
                buffer.writeText(claim.name)
            }
        }
    }

    /// Decodes the complete state from a snapshot.
    ///
    /// - Throws: `WireError` if the data is malformed, contains a duplicate lock or claim, or has too many claims.
    public init(from reader: inout WireReader) throws(WireError) {
        self.init()
        let entries = try reader.list(limit: Self.claimsMax) { (reader) throws(WireError) -> (String, Lock) in
            (try reader.string(), try Lock(from: &reader))
        }
        let hasMore = reader.remaining > 0
        if hasMore { raisedToken = try reader.index() }
        for (name, var lock) in entries {
            if hasMore { try lock.readTickets(from: &reader) }
            for claim in lock.claims { count(claim, to: name) }
            guard locks.updateValue(lock, forKey: name) == nil, claimCount <= Self.claimsMax else {
                throw WireError(.malformed, "lock \(name) is twice in a snapshot, or there are too many claims")
            }
            guard Set(lock.claims.map { [$0.session.rawValue, $0.ticket] }).count == lock.claims.count else {
                throw WireError(.malformed, "a claim to lock \(name) is twice in a snapshot")
            }
        }
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        let floor = tokenFloor
        self = try Self(wholePiece: piece)
        tokenFloor = floor
    }
}

extension Locks.Lock {
    fileprivate init(from reader: inout WireReader) throws(WireError) {
        let holder = try SessionID(from: &reader)
        token = try reader.index()
        since = token
        let waiting = try reader.list(limit: Locks.claimsMax) { (reader) throws(WireError) -> SessionID in
            try SessionID(from: &reader)
        }
        claims = Deque(([holder] + waiting).map { Locks.Claim(session: $0) })
    }

    fileprivate mutating func readTickets(from reader: inout WireReader) throws(WireError) {
        since = try reader.index()
        for position in claims.indices {
            claims[position].ticket = try reader.integer()
            claims[position].name = try reader.string(limit: Locks.holderBytes)
        }
    }
}
