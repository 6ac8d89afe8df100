import FlotillaWire
import NIOCore

extension StateMachine {
    @inlinable
    public mutating func applyRun(
        _ entries: ByteBuffer, version: inout MachineVersion, sessions: inout SessionTable, replies: inout Replies?,
        effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        var position = entries.readerIndex
        var last = (index: LogIndex.zero, term: Term.zero)
        while position < entries.writerIndex {
            let header = entries.withUnsafeReadableBytes { bytes -> EntryHeader? in
                guard let base = bytes.baseAddress,
                    bytes.count - (position - entries.readerIndex) >= EntryHeader.byteCount
                else { return nil }
                return EntryHeader.loadTrusted(from: base + (position - entries.readerIndex))
            }
            guard let header, position + header.entryLength <= entries.writerIndex else {
                preconditionFailure("a verified run of entries ends in the middle of one, at byte \(position)")
            }
            let body = position + EntryHeader.byteCount
            switch header.kind {
            case .command:
                try applyCommand(
                    header, entries, body: body, version: version, sessions: &sessions, replies: &replies,
                    effects: &effects)
            case .noop:
                try change(&version, to: machineVersion(inNoop: entries, at: body, header), header, &effects)
                applyFloor(inNoop: entries, at: body, header, version: version)
                finishEvent(&effects, &sessions)
                replies?.appendNothing()
            case .down, .nodeUp, .nodeDown, .timeout:
                try deliver(header, entries, body: body, version: version, effects: &effects)
                finishEvent(&effects, &sessions)
                replies?.appendNothing()
            case .sessionRegister:
                registerSession(in: entries, at: body, header, &sessions)
                replies?.appendNothing()
            case .sessionExpire:
                sessions.expire(expiredSessions(in: entries, at: body, header))
                replies?.appendNothing()
            case .configuration, .endOfLife:
                replies?.appendNothing()
            }
            position = body + Int(header.bodyLength)
            last = (header.index, header.term)
        }
        return last
    }

    @inlinable
    mutating func applyCommand(
        _ header: EntryHeader, _ entries: ByteBuffer, body: Int, version: MachineVersion,
        sessions: inout SessionTable, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) {
        let (prefix, place) = Self.prefix(in: entries, at: body, length: Int(header.bodyLength))
        // A faulty client has sent something that is no command. It is in the log, so every member skips it.
        guard let prefix else {
            effects.noteSkipped(header.index, WireError(.malformed, "unknown command prefix"))
            replies?.append(.unreadable)
            return
        }
        if let place, !shouldApply(place, &sessions, &replies) { return }
        let context = ApplyContext(
            index: header.index, term: header.term, time: LeaderTime(nanosecondsSince1970: header.time),
            machineVersion: version, session: place.map { SessionID($0.id) })
        let command = (start: body + prefix, length: Int(header.bodyLength) - prefix)
        do {
            guard
                let reply = try apply(
                    entries, command.start, command.length, mark: header.mark, at: context, effects: &effects)
            else {
                replies?.append(.unreadable)
                return
            }
            if effects.resetReplyWithheld() {
                if let place { sessions.withhold(place, at: header.index) }
                replies?.append(withheldFrom: header.index)
            } else {
                if let place {
                    sessions.keep(place, at: header.index) { kept in
                        let start = kept.writerIndex
                        reply.encode(into: &kept)
                        replies?.append(endOf: kept, from: start)
                    }
                } else {
                    replies?.append(reply)
                }
            }
        } catch {
            throw MachineFailure(at: header.index, error)
        }
        if !effects.lateReplies.isEmpty { noteLateReplies(&effects, &sessions) }
    }

    /// The length of a command's prefix, and its place in a session; `nil` if the prefix is unknown.
    @inlinable
    static func prefix(
        in entries: ByteBuffer, at body: Int, length: Int
    ) -> (length: Int?, session: CommandPrefix.Session?) {
        entries.withUnsafeReadableBytes { bytes in
            let start = body - entries.readerIndex
            let body = UnsafeRawBufferPointer(rebasing: bytes[start..<start + length])
            return (CommandPrefix.length(in: body), CommandPrefix.session(in: body))
        }
    }

    /// Applies the command in these bytes; `nil` if it is skipped.
    ///
    /// - Throws: what the machine throws, or `UnreadableCommand` if a leader could read what this code can't.
    @inlinable
    mutating func apply(
        _ entries: ByteBuffer, _ start: Int, _ length: Int, mark: UInt16, at context: ApplyContext,
        effects: inout Effects
    ) throws -> Reply? {
        let direct = entries.withUnsafeReadableBytes { bytes in
            let start = start - entries.readerIndex
            return applyEncoded(
                UnsafeRawBufferPointer(rebasing: bytes[start..<start + length]), at: context, effects: &effects)
        }
        if let direct { return direct }
        guard let payload = entries.getSlice(at: start, length: length) else { return nil }
        // A leader whose code lacks the cluster's version may have checked the command at another one.
        let isChecked = mark == EntryHeader.mark(checkedAt: context.machineVersion)
        var reader = WireReader(command: payload, isChecked: isChecked)
        let command: Command
        do { command = try Self.readCommand(from: &reader, at: context.machineVersion) } catch {
            if isChecked { throw UnreadableCommand(type: Command.self, reason: error) }
            // Nobody knows whether any code could read it. If members halted here, any client could halt them all.
            effects.noteSkipped(context.index, error)
            return nil
        }
        return try apply(command, at: context, effects: &effects)
    }

    /// Passes on the floor that a noop may have behind its version.
    @usableFromInline
    mutating func applyFloor(inNoop entries: ByteBuffer, at body: Int, _ header: EntryHeader, version: MachineVersion) {
        guard header.bodyLength >= 12, let floor: UInt64 = entries.getInteger(at: body + 4, endianness: .little) else {
            return
        }
        let context = ApplyContext(
            index: header.index, term: header.term, time: LeaderTime(nanosecondsSince1970: header.time),
            machineVersion: version)
        raiseNumbers(to: min(floor, Limits.entryTime / 1_000), at: context)
    }

    /// Changes the machine version, and tells the machine.
    @inlinable
    mutating func change(
        _ version: inout MachineVersion, to next: MachineVersion?, _ header: EntryHeader, _ effects: inout Effects
    ) throws(MachineFailure) {
        // A new leader may not know of the last rise yet, and name a lower version.
        guard let next, next > version || !Self.versions.contains(version) else { return }
        guard Self.versions.contains(max(next, version)) else {
            throw MachineFailure(index: header.index, needs: max(next, version), of: Self.versions)
        }
        let old = version
        version = next
        try deliver(.versionChanged(from: old, to: next), header, version: next, effects: &effects)
    }

    @inlinable
    mutating func deliver(
        _ header: EntryHeader, _ entries: ByteBuffer, body: Int, version: MachineVersion, effects: inout Effects
    ) throws(MachineFailure) {
        guard let event = machineEvent(header, entries, at: body) else { return }
        try deliver(event, header, version: version, effects: &effects)
    }

    @inlinable
    mutating func deliver(
        _ event: MachineEvent, _ header: EntryHeader, version: MachineVersion, effects: inout Effects
    ) throws(MachineFailure) {
        let context = ApplyContext(
            index: header.index, term: header.term, time: LeaderTime(nanosecondsSince1970: header.time),
            machineVersion: version)
        do { try handle(event, at: context, effects: &effects) } catch {
            throw MachineFailure(index: header.index, message: "\(error)")
        }
    }
}

/// Whether to apply a command of a session. If not, this adds its reply.
@usableFromInline
func shouldApply(_ place: CommandPrefix.Session, _ sessions: inout SessionTable, _ replies: inout Replies?) -> Bool {
    switch sessions.admit(place) {
    case .new: return true
    case .repeated(let reply, let index): replies?.append(encoded: reply, from: index)
    case .withheld(let index): replies?.append(withheldFrom: index)
    case .replyGone: replies?.append(.replyGone)
    case .unknownSession: replies?.append(.unknownSession)
    }
    return false
}

/// Finishes an event. It has no caller whose reply could be withheld, but others may have got theirs.
@usableFromInline
func finishEvent(_ effects: inout Effects, _ sessions: inout SessionTable) {
    _ = effects.resetReplyWithheld()
    if !effects.lateReplies.isEmpty { noteLateReplies(&effects, &sessions) }
}

/// Stores late replies in the sessions, where a client that asks again finds them.
@usableFromInline
func noteLateReplies(_ effects: inout Effects, _ sessions: inout SessionTable) {
    for (index, reply) in effects.lateReplies { sessions.fulfil(index, reply) }
    effects.lateReplies.removeAll()
}

/// The event in an entry.
@usableFromInline
func machineEvent(_ header: EntryHeader, _ entries: ByteBuffer, at body: Int) -> MachineEvent? {
    entries.getSlice(at: body, length: Int(header.bodyLength)).flatMap { MachineEvent(header.kind, body: $0) }
}

/// Begins a session. Its entry may name the node of its client, and after that its lease.
@usableFromInline
func registerSession(in entries: ByteBuffer, at body: Int, _ header: EntryHeader, _ sessions: inout SessionTable) {
    var reader = WireReader(entries.getSlice(at: body, length: Int(header.bodyLength)) ?? ByteBuffer())
    // The leader made the entry. What can't be read counts as missing on every member.
    let home = try? reader.optionalNodeName()
    let lease: UInt32? = try? reader.integer()
    sessions.register(header.index.rawValue, home: home, leaseMilliseconds: lease)
}

/// The sessions that an entry ends.
@usableFromInline
func expiredSessions(in entries: ByteBuffer, at body: Int, _ header: EntryHeader) -> [UInt64] {
    guard let bytes = entries.getSlice(at: body, length: Int(header.bodyLength)) else { return [] }
    var reader = WireReader(bytes)
    // The leader made the entry. One that can't be read ends no session on any member.
    return (try? reader.list(limit: Limits.sessionsPerRequest) { (reader) throws(WireError) in try reader.integer() })
        ?? []
}

/// The machine version that a noop makes effective; `nil` if it names none.
@usableFromInline
func machineVersion(inNoop entries: ByteBuffer, at body: Int, _ header: EntryHeader) -> MachineVersion? {
    guard header.bodyLength >= 4 else { return nil }
    return entries.getInteger(at: body, endianness: .little).map { MachineVersion($0) }
}
