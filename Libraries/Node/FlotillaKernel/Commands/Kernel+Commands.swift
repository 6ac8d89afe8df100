import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Takes commands from clients into the leader's log.
extension Kernel {
    /// Handles a `commands` frame from a client.
    func receiveCommands(_ body: ByteBuffer, on link: Link) throws(WireError) {
        var head = WireReader(body)
        let uid: ServerUID = try head.identifier()
        let count = Int(try head.integer(as: UInt32.self))
        let number: UInt32 = try head.integer()
        guard let priority = CommandPriority(rawValue: number) else {
            throw WireError(.malformed, "unknown priority \(number)")
        }
        guard count <= Limits.openCommandsPerConnection else {
            throw WireError(.limit, "\(count) commands in a frame, the limit is \(Limits.openCommandsPerConnection)")
        }
        let items = head.rest
        guard let server = server(uid, for: link) else {
            let error = FlotillaError(.unknownServer, "node \(identity.name) hosts no member \(uid)")
            return try refuse(items, count: count, server: uid, error, on: link)
        }
        if let refusal = refusalOfCommands(by: server)
            ?? refusalForBackpressure(by: server, on: link, count: count, bytes: items.readableBytes)
        {
            // The client sends commands again in the order in which they are rejected.
            if refusal.code != .busy { reject(entryMemory.drain(&server.delayed), by: server, refusal) }
            server.counters.rejectedCommands += UInt64(count)
            if refusal.code == .busy { server.counters.busyRejections += UInt64(count) }
            return try refuse(items, count: count, server: uid, refusal, on: link)
        }
        // Even if an item is broken: those before it are appended.
        markDirty(server)
        guard priority == .normal else { return hold(items, count: count, from: link, in: &server.lowPriority) }
        try appendOrDelay(items, count: count, for: server, from: link)
    }

    /// The server with this identity. The one that the connection used last is found without a look-up.
    func server(_ uid: ServerUID, for link: Link) -> HostedServer? {
        if let last = link.lastServer, last.uid == uid, !last.isDeleted { return last }
        link.lastServer = servers[uid].flatMap { $0.isCatalogue ? nil : $0 }
        return link.lastServer
    }

    // MARK: Appending

    /// What is wrong with an item of a `commands` frame.
    private enum ItemFault {
        case truncated
        case checksum
        case prefix
    }

    /// The commands of a frame while they are appended.
    private struct Intake {
        let items: ByteBuffer
        let check: CommandCheck
        let knowsSessions: Bool
        /// The errors for items that were checked ahead, by their offsets.
        let refusals: [Int: FlotillaError]?
        var appended: [AppendedItem] = []
        /// The commands that are too long for this node, come too early, or can't be read.
        var refused: [(correlation: UInt64, error: FlotillaError)] = []
        var fault: ItemFault?
    }

    /// Appends commands to the log. Those that are too long for this node, come too early, can't be read, or find no
    /// room are rejected alone.
    ///
    /// - Returns: how many bytes the items had.
    /// - Throws: `WireError` for a broken item. The commands before it are appended.
    func appendCommands(
        _ items: ByteBuffer, count: Int, for server: HostedServer, from link: Link
    ) throws(WireError) -> Int {
        let first = server.core.lastIndex.next
        var index = first
        var position = 0
        let check = commandCheck(of: server)
        var intake = Intake(
            items: items, check: check, knowsSessions: knowsSessions(server),
            refusals: mustRehearse(for: server) || capacity.gate.isNearLimit(adding: items.readableBytes)
                ? refusals(in: items, count: count, at: check.version, of: server, on: link) : nil)
        let time = entryTime(for: server)
        let term = server.core.term
        items.withUnsafeReadableBytes { bytes in
            while index - first + intake.refused.count < count, intake.fault == nil {
                if skipIfRefused(in: bytes, at: &position, by: server, &intake) { continue }
                // All commands that fit into one batch are encoded in one go, directly into the log's buffer.
                let rest = bytes.count - position
                let left = count - intake.refused.count - (index - first)
                let more = left * (EntryHeader.byteCount - CommandBatch.itemByteCount)
                let batchBytes = max(min(rest + more, Limits.appendBytes), nextEntryLength(in: bytes, at: position))
                openBatch(of: server, at: index, reserving: min(batchBytes, Limits.appendBytes))
                encode(
                    bytes, &position, from: &index, through: index + (left - 1), batchBytes: batchBytes, term: term,
                    time: time,
                    into: server, link: link, &intake)
            }
        }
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

    /// A command whose client only wants to know its index in the log.
    private struct AppendedItem {
        var correlation: UInt64
        var index: LogIndex
        var session: UInt64?
    }

    /// Whether a leader knows of each session whether it has ended: it has applied the entries of earlier leaders, and
    /// knows which ends it has appended itself.
    private func knowsSessions(_ server: HostedServer) -> Bool {
        server.core.readyToServe && server.appliedTerm == server.core.term
    }

    /// Tells a client the indexes of commands for which it wants to know no more than that. Commands of ended sessions
    /// are rejected: they are in the log, but skipped there. A session that is later than all that this leader has applied
    /// may be that of a newer leader, so its client must not give it up.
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

    /// Refuses the next item without reading its command, if it is complete and there is a reason.
    ///
    /// - Returns: whether it was refused.
    private func skipIfRefused(
        in bytes: UnsafeRawBufferPointer, at position: inout Int, by server: HostedServer, _ intake: inout Intake
    ) -> Bool {
        let length = nextEntryLength(in: bytes, at: position) - EntryHeader.byteCount
        guard length > 0 else { return false }
        let start = position + CommandBatch.itemByteCount
        let error: FlotillaError
        if length > configuration.commandBytes {
            let reason = "the limit of \(identity.name) is \(configuration.commandBytes) bytes (command-max-bytes)"
            error = FlotillaError(.tooLarge, reason)
        } else if !intake.knowsSessions,
            Self.isAppendOfSession(UnsafeRawBufferPointer(rebasing: bytes[start..<start + length]))
        {
            // Its client wants an answer as soon as it is appended. That would be wrong if the session has ended.
            let reason =
                "\(server.creation.id) has just become leader, and does not know yet which sessions have expired"
            error = FlotillaError(.busy, reason)
        } else if let refusal = intake.refusals?[position] {
            error = refusal
        } else {
            return false
        }
        intake.refused.append(
            (UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: position + 8, as: UInt64.self)), error))
        position = start + length
        return true
    }

    private static func isAppendOfSession(_ body: UnsafeRawBufferPointer) -> Bool {
        body.first == ReplyMode.afterAppend.rawValue && CommandPrefix.session(in: body) != nil
    }

    /// The length of the next item's entry; 0 if the item is not complete, whatever length it claims.
    private func nextEntryLength(in bytes: UnsafeRawBufferPointer, at position: Int) -> Int {
        let rest = bytes.count - position - CommandBatch.itemByteCount
        guard rest >= 0, let base = bytes.baseAddress else { return 0 }
        let length = Int(UInt32(littleEndian: (base + position).loadUnaligned(as: UInt32.self)))
        return length <= rest ? EntryHeader.byteCount + length : 0
    }

    private func encode(
        _ bytes: UnsafeRawBufferPointer, _ position: inout Int, from index: inout LogIndex, through last: LogIndex,
        batchBytes: Int, term: Term, time: UInt64, into server: HostedServer, link: Link, _ intake: inout Intake
    ) {
        let machine = server.machine
        let (knowsSessions, hasRefusals, mark) = (
            intake.knowsSessions, intake.refusals?.isEmpty == false, intake.check.mark
        )
        var taken = 0
        var next = position
        let start = index
        var found: ItemFault?
        var last = last
        let limit = configuration.commandBytes
        open.bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: batchBytes) { output in
            guard let source = bytes.baseAddress, let target = output.baseAddress else { return 0 }
            var used = 0
            while start + taken <= last {
                guard bytes.count - next >= CommandBatch.itemByteCount else {
                    found = .truncated
                    break
                }
                let item = source + next
                let length = Int(UInt32(littleEndian: item.loadUnaligned(as: UInt32.self)))
                guard bytes.count - next - CommandBatch.itemByteCount >= length else {
                    found = .truncated
                    break
                }
                guard length <= limit else { break }
                let entryLength = EntryHeader.byteCount + length
                if used + entryLength > batchBytes { break }
                let body = UnsafeRawBufferPointer(start: item + CommandBatch.itemByteCount, count: length)
                let checksum = UInt32(littleEndian: item.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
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
                // `skipIfRefused` takes it.
                if !knowsSessions && Self.isAppendOfSession(body) || hasRefusals && intake.refusals?[next] != nil {
                    break
                }
                let correlation = UInt64(littleEndian: item.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
                if !machine.recognizes(UnsafeRawBufferPointer(rebasing: body[prefix...])) {
                    let offset = intake.items.readerIndex + next + CommandBatch.itemByteCount + prefix
                    let command = intake.items.getSlice(at: offset, length: length - prefix) ?? ByteBuffer()
                    if let error = refusal(ofCommand: command, at: intake.check.version, by: server) {
                        intake.refused.append((correlation, error))
                        next += CommandBatch.itemByteCount + length
                        last = last.previous
                        continue
                    }
                }
                let place = start + taken
                var header = EntryHeader(
                    kind: .command, bodyLength: UInt32(truncatingIfNeeded: length), index: place, term: term,
                    time: time, bodyChecksum: checksum)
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
                next += CommandBatch.itemByteCount + length
                taken += 1
            }
            return used
        }
        open.count += taken
        open.lastTerm = term
        index = start + taken
        position = next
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
    /// Whether nodes support this mode. A client that waits for a certain member to apply a command asks that member.
    fileprivate var isServed: Bool { self == .leader || self == .none || self == .afterAppend }
}
