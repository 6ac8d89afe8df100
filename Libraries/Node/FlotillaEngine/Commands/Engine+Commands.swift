import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Receives commands from clients, and appends them to the leader's log.
extension Engine {
    /// Handles a `commands` frame from a client.
    func receiveCommands(_ body: ByteBuffer, on link: Link) throws(WireError) {
        let head = try CommandBatch.Head(of: body)
        let (uid, count, items) = (head.target, head.count, head.items)
        guard let server = server(uid, for: link) else {
            let error = FlotillaError(.unknownServer, "node \(identity.name) hosts no member \(uid)")
            return try refuse(items, count: count, server: uid, error, on: link)
        }
        if let refusal = refusalOfCommands(by: server)
            ?? refusalForBackpressure(by: server, on: link, count: count, bytes: items.readableBytes)
        {
            // Reject the member's queued commands before this frame, because they arrived earlier and the client
            // retries commands in the order in which they were rejected.
            if refusal.code != .busy { reject(entryMemory.drain(&server.delayed), by: server, refusal) }
            server.counters.rejectedCommands += UInt64(count)
            if refusal.code == .busy { server.counters.busyRejections += UInt64(count) }
            return try refuse(items, count: count, server: uid, refusal, on: link)
        }
        // Mark the member dirty before appending, because the commands before a malformed item are appended even though
        // an error is thrown.
        markDirty(server)
        guard head.priority == .normal else { return hold(items, count: count, from: link, in: &server.lowPriority) }
        try appendOrDelay(items, count: count, for: server, from: link)
    }

    /// Returns the member `uid`, or `nil` if it is unknown or belongs to the catalogue. The result is cached in `link`,
    /// so that repeated requests avoid a lookup.
    func server(_ uid: ServerUID, for link: Link) -> HostedServer? {
        if let last = link.lastServer, last.uid == uid, !last.isObsolete { return last }
        link.lastServer = servers[uid].flatMap { $0.isCatalogue ? nil : $0 }
        return link.lastServer
    }

    // MARK: Appending

    /// The ways in which an item of a `commands` frame can be malformed.
    private enum ItemFault {
        case truncated
        case checksum
        case prefix
    }

    /// The working state of `appendCommands` while it processes the commands of one frame.
    private struct Intake {
        let items: ByteBuffer
        let check: CommandCheck
        let knowsSessions: Bool
        /// Whether the state machine keeps the decoded commands until it applies them.
        let keepsDecoded: Bool
        /// The errors for the items that failed an earlier check, keyed by byte offset.
        let refusals: [Int: FlotillaError]?
        var appended: [AppendedItem] = []
        /// The commands to reject, for example because they are too large, cannot be decoded, or reached a new leader
        /// before it knew its sessions.
        var refused: [(correlation: UInt64, error: FlotillaError)] = []
        var fault: ItemFault?
    }

    /// Appends the commands of one frame to the leader's log. A command is rejected individually if it is too large,
    /// cannot be decoded, exceeds the free capacity, or reaches a new leader before the leader knows its sessions.
    ///
    /// - Returns: the number of bytes of `items` that were consumed.
    /// - Throws: `WireError` for a malformed item. The commands before that item are appended.
    func appendCommands(
        _ items: ByteBuffer, count: Int, for server: HostedServer, from link: Link
    ) throws(WireError) -> Int {
        let first = server.core.lastIndex.next
        var index = first
        let check = commandCheck(of: server)
        var intake = Intake(
            items: items, check: check, knowsSessions: knowsSessions(server),
            keepsDecoded: server.mayTrap && check.mark != 0 && !usesWorkers(server)
                && decodedCommandKeepers.admits(server.machine, commands: count),
            refusals: mustRehearse(for: server) || capacity.gate.isNearLimit(adding: items.readableBytes)
                || usesWorkers(server) && count > freeBacklog(of: server)
                ? refusals(in: items, count: count, at: check.version, of: server, on: link) : nil)
        let time = entryTime(for: server)
        let term = server.core.term
        let isOutermost = server.gate?.enter(.commandDecoding, of: server.uid) ?? false
        let position = items.withUnsafeReadableBytes { bytes in
            var cursor = CommandBatch.Cursor(over: bytes)
            while index - first + intake.refused.count < count, intake.fault == nil {
                if skipIfRefused(at: &cursor, by: server, &intake) { continue }
                // Encode all commands that fit into one batch in a single pass, directly into the log's buffer.
                let left = count - intake.refused.count - (index - first)
                let more = left * (EntryHeader.byteCount - CommandBatch.itemByteCount)
                let nextEntry = cursor.item.map { EntryHeader.byteCount + $0.length } ?? 0
                let batchBytes = max(min(cursor.remainingBytes + more, Limits.appendBytes), nextEntry)
                openBatch(of: server, at: index, reserving: batchBytes)
                encode(
                    &cursor, from: &index, through: index + (left - 1), batchBytes: batchBytes, term: term,
                    time: time,
                    into: server, link: link, &intake)
            }
            return cursor.offset
        }
        if isOutermost { server.gate?.leave() }
        let taken = index - first
        if taken > 0 {
            guard case .success(first) = server.core.propose(count: taken) else {
                preconditionFailure("\(server.creation.id) took \(taken) commands but does not lead")
            }
            server.counters.commands += UInt64(taken)
            server.commitLatencyTimer.appended(through: first + (taken - 1), count: taken, at: now)
            server.counters.commandBytes += UInt64(position)
            if intake.refused.isEmpty { capacity.gate.charge(position) }
        }
        if !intake.appended.isEmpty { answerAppended(intake.appended, of: server, to: link) }
        server.counters.rejectedCommands += UInt64(intake.refused.count)
        var refused = intake.refused[...]
        while let error = refused.first?.error {
            // Consecutive commands with the same error share a frame.
            let run = refused.prefix { $0.error == error }
            refused = refused.dropFirst(run.count)
            reject(run.map(\.correlation), server: server.uid, error, on: link)
        }
        if let fault = intake.fault { throw WireError(.malformed, "command \(taken) of a frame: \(describe(fault))") }
        return position
    }

    /// An appended command with the reply mode `afterAppend`, whose client waits only for the command's log index.
    private struct AppendedItem {
        var correlation: UInt64
        var index: LogIndex
        var session: UInt64?
    }

    /// Returns whether a leader can tell which sessions have expired or were closed, which requires that it has applied
    /// all entries of earlier terms.
    private func knowsSessions(_ server: HostedServer) -> Bool {
        server.core.readyToServe && server.appliedTerm == server.core.term
    }

    /// Sends the client the log indexes of its commands with the reply mode `afterAppend`.
    ///
    /// Commands of expired or closed sessions are rejected, because they will be skipped when applied. If a session ID
    /// is above the applied index, the error is `outcomeUnknown` instead, because a newer leader may have opened the
    /// session and the client must keep it.
    private func answerAppended(_ items: [AppendedItem], of server: HostedServer, to link: Link) {
        let table = server.machine.sessions
        var appended: [AppendedItem] = []
        var skipped: [UInt64] = []
        var doubtful: [UInt64] = []
        for item in items {
            if let session = item.session, !wouldKnow(session, server) {
                doubtful.append(item.correlation)
                continue
            }
            let hasEnded = item.session.map { !table.contains($0) || server.sessions.ending.contains($0) } ?? false
            if hasEnded { skipped.append(item.correlation) } else { appended.append(item) }
        }
        reject(skipped, server: server.uid, error(for: .unknownSession, by: server), on: link)
        if !doubtful.isEmpty {
            let reason =
                "\(server.creation.id) does not know the session of this command; another member may be the leader"
            reject(doubtful, server: server.uid, FlotillaError(.outcomeUnknown, reason), on: link)
        }
        guard !appended.isEmpty else { return }
        link.writeResults(.results, server: server.uid, term: server.core.term) { buffer in
            for item in appended {
                buffer.writeMultipleIntegers(item.correlation, item.index.rawValue, UInt32(0), endianness: .little)
            }
            return appended.count
        }
        markDirty(link)
    }

    /// Rejects the next item without decoding its command if the command is too large, has failed an earlier check, or
    /// needs session information that the leader lacks. Does nothing if the item is truncated.
    ///
    /// - Returns: whether the item was rejected, in which case `cursor` has advanced past it.
    private func skipIfRefused(
        at cursor: inout CommandBatch.Cursor, by server: HostedServer, _ intake: inout Intake
    ) -> Bool {
        guard let item = cursor.item, item.length > 0 else { return false }
        let error: FlotillaError
        if item.length > configuration.commandBytes {
            let reason = "the limit of \(identity.name) is \(configuration.commandBytes) bytes (command-max-bytes)"
            error = FlotillaError(.tooLarge, reason)
        } else if !intake.knowsSessions, Self.isAppendOfSession(item.body) {
            // The client expects success as soon as the command is appended, but the command will be skipped if its
            // session has expired, which this leader cannot tell yet.
            let reason =
                "\(server.creation.id) has just become leader, and does not know yet which sessions have expired"
            error = FlotillaError(.busy, reason)
        } else if let refusal = intake.refusals?[cursor.offset] {
            error = refusal
        } else {
            return false
        }
        intake.refused.append((item.correlation, error))
        cursor.advance(past: item)
        return true
    }

    private static func isAppendOfSession(_ body: UnsafeRawBufferPointer) -> Bool {
        body.first == ReplyMode.afterAppend.rawValue && CommandPrefix.session(in: body) != nil
    }

    private func encode(
        _ cursor: inout CommandBatch.Cursor, from index: inout LogIndex, through last: LogIndex,
        batchBytes: Int, term: Term, time: UInt64, into server: HostedServer, link: Link, _ intake: inout Intake
    ) {
        let machine = server.machine
        let (knowsSessions, hasRefusals, mark) = (
            intake.knowsSessions, intake.refusals?.isEmpty == false, intake.check.mark
        )
        var taken = 0
        var next = cursor
        let start = index
        var found: ItemFault?
        var last = last
        let limit = configuration.commandBytes
        open.bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: batchBytes) { output in
            guard let target = output.baseAddress else { return 0 }
            var used = 0
            while start + taken <= last {
                guard let item = next.item else {
                    found = .truncated
                    break
                }
                let length = item.length
                guard length <= limit else { break }
                let entryLength = EntryHeader.byteCount + length
                if used + entryLength > batchBytes { break }
                let (body, checksum) = (item.body, item.checksum)
                guard Checksum.crc32c(body) == checksum else {
                    found = .checksum
                    break
                }
                guard let prefix = CommandPrefix.length(in: body), let mode = ReplyMode(rawValue: body[0]),
                    mode.isServed,
                    body[1] & 1 == 0 || CommandPrefix.session(in: body)?.isInOrder == true
                else {
                    found = .prefix
                    break
                }
                // Stop before a command that must be rejected. The caller passes that command to `skipIfRefused`.
                if !knowsSessions && Self.isAppendOfSession(body) || hasRefusals && intake.refusals?[next.offset] != nil
                {
                    break
                }
                let correlation = item.correlation
                let place = start + taken
                var header = EntryHeader(
                    kind: .command, bodyLength: UInt32(truncatingIfNeeded: length), index: place, term: term,
                    time: time, bodyChecksum: checksum)
                if !machine.recognizes(UnsafeRawBufferPointer(rebasing: body[prefix...])) {
                    let command = next.command(of: item, afterPrefix: prefix, in: intake.items)
                    let kept = intake.keepsDecoded ? header : nil
                    if let error = refusal(ofCommand: command, at: intake.check.version, by: server, keepingFor: kept) {
                        intake.refused.append((correlation, error))
                        next.advance(past: item)
                        last = last.previous
                        continue
                    }
                }
                header.mark = mark
                header.store(to: target + used)
                UnsafeMutableRawBufferPointer(start: target + used + EntryHeader.byteCount, count: length)
                    .copyMemory(from: body)
                if mode == .leader {
                    server.pending.append(place, link: link.id, correlation: correlation, bytes: length)
                    link.openCommands += 1
                    link.openCommandBytes += length
                } else if mode == .afterAppend {
                    intake.appended.append(
                        AppendedItem(
                            correlation: correlation, index: place, session: CommandPrefix.session(in: body)?.id))
                }
                used += entryLength
                next.advance(past: item)
                taken += 1
            }
            return used
        }
        open.count += taken
        open.lastTerm = term
        index = start + taken
        cursor = next
        intake.fault = found
    }

    private func describe(_ fault: ItemFault) -> String {
        switch fault {
        case .truncated: "it is longer than the frame"
        case .checksum: "its checksum does not match"
        case .prefix: "its prefix is not one that this node serves"
        }
    }
}

extension ReplyMode {
    /// Whether nodes support this reply mode. To wait until a particular member has applied a command, a client sends a
    /// separate request to that member instead.
    fileprivate var isServed: Bool { self == .leader || self == .none || self == .afterAppend }
}
