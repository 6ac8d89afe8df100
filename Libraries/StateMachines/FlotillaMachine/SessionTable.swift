import FlotillaMemory
import FlotillaWire
import NIOCore

/// The client sessions of a cluster. Sessions ensure that a command takes effect only once, even if the client retries
/// the command after a timeout or on another leader (Ongaro 2014, section 6.3).
///
/// The table is part of the replicated state: only log entries change the table, it is the same on every member, and
/// snapshots contain it. A session's ID is the index of the entry that registered the session.
@_documentation(visibility: internal)
public struct SessionTable: Sendable {
    /// The result of checking whether a session's command is a duplicate.
    public enum Admission: Equatable, Sendable {
        /// The command is new, and must be applied.
        case new
        /// The command was already applied at the given index, and produced the given reply.
        case repeated(ByteBuffer, at: LogIndex)
        /// The command was already applied at the given index, and its reply is still deferred.
        case withheld(at: LogIndex)
        /// The command was already applied, but its reply is no longer cached.
        case replyGone
        /// The session does not exist or has expired, so the command must not be applied.
        case unknownSession
    }

    fileprivate struct Session: Sendable {
        var id: UInt64
        var home: NodeName?
        /// The session lease in milliseconds, or 0 if the leader's default lease applies.
        var lease: UInt32 = 0
        var lowestOpen: UInt64 = 1
        var replies = KeptReplies()
    }

    /// The sessions in ascending order of ID, which is the order in which they were registered.
    private var sessions: [Session] = []
    /// The position in `sessions` of the session that sent the last command. Checked first in lookups, because
    /// consecutive commands usually come from the same session.
    private var recent = 0
    /// The session and serial number of each command whose reply is deferred, by log index.
    private var withheld: [LogIndex: (session: UInt64, serial: UInt64)] = [:]
    /// The number of sessions that have been removed since this member created the table. The counter is not
    /// replicated.
    public private(set) var ends: UInt64 = 0
    /// The number of deferred replies for which clients have stopped waiting since this member created the table.
    public private(set) var abandonedReplies: UInt64 = 0

    /// Creates a table without sessions.
    public init() {}

    /// Returns a copy without replies, which shares no storage that commands modify.
    ///
    /// - Parameter earlier: An earlier result for this table. Its storage is reused if the sessions are the same.
    package func withoutReplies(reusing earlier: SessionTable) -> SessionTable {
        if earlier.ends == ends, earlier.count == count { return earlier }
        var table = SessionTable()
        table.sessions = sessions.map { Session(id: $0.id, home: $0.home, lease: $0.lease) }
        table.ends = ends
        return table
    }

    /// The approximate memory use in bytes of a session with a few short cached replies.
    static let sessionBytes = 512

    /// The number of sessions.
    public var count: Int { sessions.count }
    /// The memory ranges to prefetch for the next command, assuming that it comes from the same session as the last
    /// command.
    var memory: [MemoryRange] {
        recent < sessions.count ? [MemoryRange(of: sessions)] + sessions[recent].replies.memory : []
    }

    /// The IDs of all sessions, in ascending order.
    public var ids: [UInt64] { sessions.map(\.id) }

    /// Whether a session exists.
    public func contains(_ id: UInt64) -> Bool { position(of: id) != nil }

    /// Returns the node that the session's client named as its local node, or `nil` if there is no such node or
    /// session.
    public func home(of id: UInt64) -> NodeName? { position(of: id).flatMap { sessions[$0].home } }

    /// Returns the lease with which a session was registered, or `nil` if the leader's default lease applies.
    public func lease(of id: UInt64) -> Duration? {
        position(of: id).flatMap { sessions[$0].lease > 0 ? .milliseconds(sessions[$0].lease) : nil }
    }

    /// Adds a session with the given ID.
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

    /// Removes the sessions with the given IDs. Ignores unknown IDs.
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

    /// Returns the position of the first session whose ID is not below `id`.
    private func place(of id: UInt64) -> Int {
        guard let last = sessions.last, last.id >= id else { return sessions.count }
        var (low, high) = (0, sessions.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if sessions[middle].id < id { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Returns whether the command with this session and serial number has already been applied, so that a retry has no
    /// effect.
    package func hasApplied(_ place: CommandPrefix.Session) -> Bool {
        guard let position = position(of: place.id) else { return false }
        return place.serial < sessions[position].lowestOpen || sessions[position].replies.slot(of: place.serial) != nil
    }

    /// Checks whether a command is new or a duplicate, and drops the cached replies that its client has acknowledged.
    public mutating func admit(_ place: CommandPrefix.Session) -> Admission {
        guard let position = position(of: place.id) else { return .unknownSession }
        recent = position
        if !withheld.isEmpty { noteAbandoned(below: place.lowestOpenSerial, by: sessions[position]) }
        return sessions[position].admit(place)
    }

    /// Stops tracking the session's deferred replies with serial numbers below `serial`, because the client no longer
    /// waits for them, and counts them in `abandonedReplies`.
    private mutating func noteAbandoned(below serial: UInt64, by session: Session) {
        guard serial > session.lowestOpen else { return }
        for entry in session.replies.unanswered(below: serial) {
            withheld[entry] = nil
            abandonedReplies += 1
        }
    }

    /// Returns whether a client still waits for the deferred reply to the command at the log index `entry`.
    public func isAwaited(_ entry: LogIndex) -> Bool { withheld[entry] != nil }

    /// Caches the reply that `write` appends, for a command that `admit` reported as new.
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
        // A serial number below `lowestOpen` is a delayed duplicate of a command whose reply the client has
        // acknowledged.
        guard place.serial >= lowestOpen else { return .replyGone }
        guard let slot = replies.slot(of: place.serial) else { return .new }
        if slot.isWithheld { return .withheld(at: slot.index) }
        return replies.reply(in: slot).map { .repeated($0, at: slot.index) } ?? .replyGone
    }
}

extension SessionTable {
    /// Records that the state machine has deferred the reply to a command that `admit` reported as new.
    public mutating func withhold(_ place: CommandPrefix.Session, at entry: LogIndex) {
        guard let position = position(of: place.id) else { return }
        sessions[position].replies.withhold(place.serial, at: entry)
        withheld[entry] = (place.id, place.serial)
    }

    /// Caches the deferred reply to the command at the log index `entry`, if a session still waits for that reply.
    public mutating func fulfil(_ entry: LogIndex, _ reply: ByteBuffer) {
        guard let place = withheld.removeValue(forKey: entry), let position = position(of: place.session) else {
            return
        }
        sessions[position].replies.fulfil(place.serial, reply)
    }
}

// MARK: - Snapshots

extension SessionTable {
    /// The approximate size in bytes of a snapshot chunk.
    private static let pieceBytes = 256 << 10

    /// Encodes the sessions for a snapshot, as chunks of whole sessions in ascending order of ID. Equal tables produce
    /// identical chunks.
    ///
    /// Each session consists of its ID, the name of its client's node (empty if there is none), its lowest
    /// unacknowledged serial number, and a list of the applied commands from that serial number on. Each command
    /// consists of its serial number, its log index, a status byte (0: reply dropped, 1: reply cached, 2: reply
    /// deferred) and the reply. A session with its own lease is preceded by eight zero bytes and the lease. Releases
    /// before 0.3 reject those zero bytes.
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

    /// Adds the sessions in the next chunk of a snapshot.
    ///
    /// - Throws: `WireError` if the chunk is malformed, or if a session occurs twice.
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
