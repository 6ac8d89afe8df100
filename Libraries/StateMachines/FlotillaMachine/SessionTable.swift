import FlotillaMemory
import FlotillaWire
import NIOCore

/// The client sessions of a cluster. They make sure that a command takes effect only once, even if the client sends it
/// again after a timeout or to another leader (Ongaro 2014, section 6.3).
///
/// The table is part of the replicated state: only entries of the log change it, it is the same on every member, and
/// snapshots contain it. A session's number is the index of the entry that registered it.
@_documentation(visibility: internal)
public struct SessionTable: Sendable {
    /// What to do with a command of a session.
    public enum Admission: Equatable, Sendable {
        /// It is new: apply it.
        case new
        /// It was applied before, at this index, with this reply.
        case repeated(ByteBuffer, at: LogIndex)
        /// It was applied before, at this index, and the machine will reply later.
        case withheld(at: LogIndex)
        /// It was applied before, but its reply is no longer kept.
        case replyGone
        /// The session does not exist or has ended: do not apply the command.
        case unknownSession
    }

    fileprivate struct Session: Sendable {
        var id: UInt64
        var home: NodeName?
        /// In milliseconds; 0 if the session has none of its own.
        var lease: UInt32 = 0
        var lowestOpen: UInt64 = 1
        var replies = KeptReplies()
    }

    /// In ascending order of their numbers, which is the order in which they began.
    private var sessions: [Session] = []
    /// The position of the session that sent the last command. Most commands follow one of the same session.
    private var recent = 0
    /// The commands to which the machine will reply later, by their indexes.
    private var withheld: [LogIndex: (session: UInt64, serial: UInt64)] = [:]
    /// How many sessions have ended since this table was made on this member.
    public private(set) var ends: UInt64 = 0
    /// How many commands were abandoned since then: their clients stopped waiting before the machine replied.
    public private(set) var abandonedReplies: UInt64 = 0

    /// A table without sessions.
    public init() {}

    /// About the memory of a session with a few short replies.
    static let sessionBytes = 512

    /// The number of sessions.
    public var count: Int { sessions.count }
    /// The memory that the next command needs if it belongs to the same session as the last.
    var memory: [MemoryRange] {
        recent < sessions.count ? [MemoryRange(of: sessions)] + sessions[recent].replies.memory : []
    }

    /// The numbers of all sessions, ascending.
    public var ids: [UInt64] { sessions.map(\.id) }

    /// Whether a session exists.
    public func contains(_ id: UInt64) -> Bool { position(of: id) != nil }

    /// The node that a session's client has named as its own.
    public func home(of id: UInt64) -> NodeName? { position(of: id).flatMap { sessions[$0].home } }

    /// The lease that a session began with; `nil` if it has none of its own, so that the leader's setting applies.
    public func lease(of id: UInt64) -> Duration? {
        position(of: id).flatMap { sessions[$0].lease > 0 ? .milliseconds(sessions[$0].lease) : nil }
    }

    /// Begins a session.
    public mutating func register(_ id: UInt64, home: NodeName? = nil, leaseMilliseconds: UInt32? = nil) {
        insert(Session(id: id, home: home, lease: leaseMilliseconds ?? 0))
    }

    private mutating func insert(_ session: Session) {
        let place = place(of: session.id)
        if place < sessions.count, sessions[place].id == session.id {
            sessions[place] = session
        } else {
            sessions.insert(session, at: place)
        }
    }

    /// Ends sessions. Ignores those that do not exist.
    public mutating func expire(_ ids: [UInt64]) {
        for id in ids {
            guard let position = position(of: id) else { continue }
            let session = sessions.remove(at: position)
            ends += 1
            guard !withheld.isEmpty else { continue }
            for slot in session.replies.needed where slot.isWithheld { withheld[slot.index] = nil }
        }
    }

    private func position(of id: UInt64) -> Int? {
        if recent < sessions.count, sessions[recent].id == id { return recent }
        let place = place(of: id)
        return place < sessions.count && sessions[place].id == id ? place : nil
    }

    /// The position of the first session whose number is not below `id`.
    private func place(of id: UInt64) -> Int {
        guard let last = sessions.last, last.id >= id else { return sessions.count }
        var (low, high) = (0, sessions.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if sessions[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Whether a command is a copy of one that was applied, and so changes nothing.
    package func hasApplied(_ place: CommandPrefix.Session) -> Bool {
        guard let position = position(of: place.id) else { return false }
        return place.serial < sessions[position].lowestOpen || sessions[position].replies.slot(of: place.serial) != nil
    }

    /// Decides what to do with a command, and drops the replies that its client no longer needs.
    public mutating func admit(_ place: CommandPrefix.Session) -> Admission {
        guard let position = position(of: place.id) else { return .unknownSession }
        recent = position
        if !withheld.isEmpty { noteAbandoned(below: place.lowestOpenSerial, by: sessions[position]) }
        return sessions[position].admit(place)
    }

    /// Records the commands for whose late replies the client has stopped waiting.
    private mutating func noteAbandoned(below serial: UInt64, by session: Session) {
        guard serial > session.lowestOpen else { return }
        for entry in session.replies.unanswered(below: serial) {
            withheld[entry] = nil
            abandonedReplies += 1
        }
    }

    /// Whether a client still waits for a late reply to the command at an index.
    public func isAwaited(_ entry: LogIndex) -> Bool { withheld[entry] != nil }

    /// Keeps the reply that `write` appends, for a command that `admit` found to be new.
    public mutating func keep(
        _ place: CommandPrefix.Session, at entry: LogIndex, _ write: (inout ByteBuffer) -> Void
    ) {
        guard let position = position(of: place.id) else {
            preconditionFailure("a reply of session \(place.id), which there is not")
        }
        sessions[position].replies.keep(place.serial, at: entry, write)
    }
}

extension SessionTable.Session {
    fileprivate mutating func admit(_ place: CommandPrefix.Session) -> SessionTable.Admission {
        if place.lowestOpenSerial > lowestOpen {
            lowestOpen = place.lowestOpenSerial
            replies.drop(below: lowestOpen)
        }
        // The client has seen the reply. This is an old copy of the command that arrives late.
        guard place.serial >= lowestOpen else { return .replyGone }
        guard let slot = replies.slot(of: place.serial) else { return .new }
        if slot.isWithheld { return .withheld(at: slot.index) }
        return replies.reply(in: slot).map { .repeated($0, at: slot.index) } ?? .replyGone
    }
}

extension SessionTable {
    /// Records that the machine will reply later to a command that `admit` found to be new.
    public mutating func withhold(_ place: CommandPrefix.Session, at entry: LogIndex) {
        guard let position = position(of: place.id) else { return }
        sessions[position].replies.withhold(place.serial, at: entry)
        withheld[entry] = (place.id, place.serial)
    }

    /// Keeps the late reply to the command at an index, if the command belongs to a session.
    public mutating func fulfil(_ entry: LogIndex, _ reply: ByteBuffer) {
        guard let place = withheld.removeValue(forKey: entry), let position = position(of: place.session) else {
            return
        }
        sessions[position].replies.fulfil(place.serial, reply)
    }
}

// MARK: - Snapshots

extension SessionTable {
    /// The approximate length of a piece.
    private static let pieceBytes = 256 << 10

    /// Encodes the sessions for a snapshot, in pieces of whole sessions in ascending order. Equal tables give equal
    /// pieces.
    ///
    /// A session is its number, the name of its node (empty for none), its lowest open serial, and a list of the
    /// commands applied from that serial on. Each of these is the serial, the index, a byte for the reply (0: no longer
    /// kept, 1: kept, 2: comes later), and the reply. Before a session with a lease of its own stand eight zero bytes, which
    /// releases before 0.3 refuse, and the lease.
    public func encodedPieces() -> [ByteBuffer] {
        var pieces: [ByteBuffer] = []
        var piece = ByteBuffer()
        for session in sessions {
            encode(session, into: &piece)
            guard piece.readableBytes >= Self.pieceBytes else { continue }
            pieces.append(piece)
            piece = ByteBuffer()
        }
        return piece.readableBytes > 0 ? pieces + [piece] : pieces
    }

    private func encode(_ session: Session, into buffer: inout ByteBuffer) {
        if session.lease > 0 {
            buffer.writeLittle(UInt64(0))
            buffer.writeLittle(session.lease)
        }
        buffer.writeLittle(session.id)
        buffer.writeText(session.home?.description ?? "")
        buffer.writeLittle(session.lowestOpen)
        buffer.writeList(Array(session.replies.needed)) { buffer, slot in
            let reply = session.replies.reply(in: slot)
            buffer.writeLittle(slot.serial)
            buffer.writeLittle(slot.index.rawValue)
            buffer.writeInteger(UInt8(slot.isWithheld ? 2 : reply == nil ? 0 : 1))
            buffer.writeBlock(reply ?? ByteBuffer())
        }
    }

    /// Restores the next piece of a snapshot.
    ///
    /// - Throws: `WireError` if it is malformed, or contains a session twice.
    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        while reader.remaining > 0 {
            var id: UInt64 = try reader.integer()
            var lease: UInt32 = 0
            if id == 0 {
                lease = try reader.integer()
                id = lease > 0 ? try reader.integer() : 0
            }
            guard id > 0, !contains(id) else {
                throw WireError(.malformed, "session \(id) stands twice in a snapshot, or is none")
            }
            insert(try session(id, lease: lease, from: &reader))
        }
    }

    private mutating func session(
        _ id: UInt64, lease: UInt32, from reader: inout WireReader
    ) throws(WireError) -> Session {
        var session = Session(id: id, lease: lease)
        session.home = try reader.optionalNodeName()
        session.lowestOpen = try reader.integer()
        var last: UInt64 = 0
        let applied = try reader.list(limit: Int(Limits.openCommandsPerSession)) {
            (reader) throws(WireError) -> (UInt64, LogIndex, UInt8, ByteBuffer) in
            (
                try reader.integer(), try reader.index(), try reader.integer(),
                try reader.block(limit: KeptReplies.byteLimit)
            )
        }
        for (serial, index, kind, reply) in applied {
            guard kind <= 2 else { throw WireError(.malformed, "unknown kind \(kind) of a kept reply") }
            guard serial >= session.lowestOpen, serial > last else {
                throw WireError(.malformed, "serial \(serial) behind \(last) of a session")
            }
            last = serial
            if kind == 2 {
                session.replies.withhold(serial, at: index)
                withheld[index] = (id, serial)
            } else {
                session.replies.restore(serial, at: index, kind == 1 ? reply : nil)
            }
        }
        return session
    }
}
