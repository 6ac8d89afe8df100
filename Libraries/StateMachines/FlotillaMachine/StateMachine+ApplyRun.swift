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
            effects.progress?.begin(header.index)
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
        // A faulty client has sent a command with an invalid prefix. The entry is already in the log, so every member
        // skips it.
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
                    entries, command.start, command.length, of: header, at: context, effects: &effects)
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

    /// Parses the prefix of the command at offset `body`. Returns the prefix's length, which is `nil` if the prefix is
    /// invalid, and the command's session ID and serial number, which are `nil` if the command has no session.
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

    /// Decodes and applies the command in `length` bytes at offset `start` of `entries`. Returns `nil` if the command
    /// is skipped because it cannot be decoded.
    ///
    /// - Throws: Any error from the state machine, or `UnreadableCommand` if this code cannot decode a command that a
    ///   leader has validated.
    @inlinable
    mutating func apply(
        _ entries: ByteBuffer, _ start: Int, _ length: Int, of header: EntryHeader, at context: ApplyContext,
        effects: inout Effects
    ) throws -> Reply? {
        let direct = entries.withUnsafeReadableBytes { bytes in
            let start = start - entries.readerIndex
            return applyEncoded(
                UnsafeRawBufferPointer(rebasing: bytes[start..<start + length]), at: context, effects: &effects)
        }
        if let direct { return direct }
        // Trust the leader's validation only if it used the version that is active at this entry. A leader whose code
        // lacks the cluster's version may have validated the command against another version.
        let rules = DecodingRules(mark: header.mark, at: context.machineVersion)
        let isChecked = if case .unchecked = rules { false } else { true }
        if isChecked, let command = (effects.decodedCommands as? DecodedCommands<Command>)?.take(for: header) {
            return try apply(command, at: context, effects: &effects)
        }
        guard let payload = entries.getSlice(at: start, length: length) else { return nil }
        var reader = WireReader(command: payload, rules: rules)
        let command: Command
        do { command = try Self.readCommand(from: &reader, at: context.machineVersion) } catch {
            if isChecked { throw UnreadableCommand(type: Command.self, reason: error) }
            // Skip the command instead of halting, because no leader has validated it at this version. Otherwise, any
            // client could halt all members by sending a malformed command.
            effects.noteSkipped(context.index, error)
            return nil
        }
        return try apply(command, at: context, effects: &effects)
    }

    /// Calls `raiseNumbers(to:at:)` if the no-op entry contains a minimum value for the state machine's counters. In
    /// the entry's body, this optional value follows the 4-byte state machine version.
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

    /// Switches to the state machine version `next` if that version is higher, and delivers `versionChanged`. Throws if
    /// this code does not support the resulting version.
    @inlinable
    mutating func change(
        _ version: inout MachineVersion, to next: MachineVersion?, _ header: EntryHeader, _ effects: inout Effects
    ) throws(MachineFailure) {
        // Ignore a lower version. A new leader may propose one because it has not applied the latest upgrade yet.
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

/// Returns whether a session's command is new and must be applied. Otherwise, appends the cached reply or the reason
/// for its absence to `replies`.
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

/// Cleans up after the state machine has handled an event. Ignores any `withholdReply()` call, because an event has no
/// client, and stores the deferred replies that the state machine has sent to earlier commands.
@usableFromInline
func finishEvent(_ effects: inout Effects, _ sessions: inout SessionTable) {
    _ = effects.resetReplyWithheld()
    if !effects.lateReplies.isEmpty { noteLateReplies(&effects, &sessions) }
}

/// Caches the deferred replies from `effects` in the sessions, so that a client that retries a command receives its
/// reply.
@usableFromInline
func noteLateReplies(_ effects: inout Effects, _ sessions: inout SessionTable) {
    for (index, reply) in effects.lateReplies { sessions.fulfil(index, reply) }
    effects.lateReplies.removeAll()
}

/// Decodes the event in the entry whose body starts at offset `body`. Returns `nil` if the entry has no valid event.
@usableFromInline
func machineEvent(_ header: EntryHeader, _ entries: ByteBuffer, at body: Int) -> MachineEvent? {
    entries.getSlice(at: body, length: Int(header.bodyLength)).flatMap { MachineEvent(header.kind, body: $0) }
}

/// Registers a session from a `sessionRegister` entry. The entry's body optionally contains the client's node, followed
/// by the session lease.
@usableFromInline
func registerSession(in entries: ByteBuffer, at body: Int, _ header: EntryHeader, _ sessions: inout SessionTable) {
    var reader = WireReader(entries.getSlice(at: body, length: Int(header.bodyLength)) ?? ByteBuffer())
    // Treat an undecodable field as absent. The leader wrote the entry, and every member reaches the same result.
    let home = try? reader.optionalNodeName()
    let lease: UInt32? = try? reader.integer()
    sessions.register(header.index.rawValue, home: home, leaseMilliseconds: lease)
}

/// Returns the IDs of the sessions that a `sessionExpire` entry removes.
@usableFromInline
func expiredSessions(in entries: ByteBuffer, at body: Int, _ header: EntryHeader) -> [UInt64] {
    guard let bytes = entries.getSlice(at: body, length: Int(header.bodyLength)) else { return [] }
    var reader = WireReader(bytes)
    // Treat an undecodable list as empty. The leader wrote the entry, and every member reaches the same result.
    return (try? reader.list(limit: Limits.sessionsPerRequest) { (reader) throws(WireError) in try reader.integer() })
        ?? []
}

/// Returns the state machine version that a no-op entry activates, or `nil` if the entry contains no version.
@usableFromInline
func machineVersion(inNoop entries: ByteBuffer, at body: Int, _ header: EntryHeader) -> MachineVersion? {
    guard header.bodyLength >= 4 else { return nil }
    return entries.getInteger(at: body, endianness: .little).map { MachineVersion($0) }
}
