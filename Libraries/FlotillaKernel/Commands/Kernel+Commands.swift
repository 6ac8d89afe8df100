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
            let error = FlotillaError(.unknownServer, "node \(identity.name) hosts no server \(uid)")
            return try refuse(items, count: count, server: uid, error, on: link)
        }
        if let refusal = refusalOfCommands(by: server, on: link, count: count, bytes: items.readableBytes) {
            server.counters.rejectedCommands += UInt64(count)
            if refusal.code == .busy { server.counters.busyRejections += UInt64(count) }
            return try refuse(items, count: count, server: uid, refusal, on: link)
        }
        // Even if an item is broken: those before it are appended.
        markDirty(server)
        guard priority == .normal else {
            guard count > 0 else { return }
            link.openCommands += count
            link.openCommandBytes += items.readableBytes
            memoryBytes += items.readableBytes
            return server.lowPriority.append(
                LowPriorityCommands.Batch(link: link, items: items, count: count, bytes: items.readableBytes))
        }
        _ = try appendCommands(items, count: count, for: server, from: link)
    }

    /// The server with this identity. The one that the connection used last is found without a look-up.
    func server(_ uid: ServerUID, for link: Link) -> HostedServer? {
        if let last = link.lastServer, last.uid == uid, !last.isDeleted { return last }
        link.lastServer = serversByUID[uid]
        return link.lastServer
    }

    // MARK: Appending

    /// What is wrong with an item of a `commands` frame.
    private enum ItemFault {
        case truncated
        case checksum
        case prefix
    }

    /// Appends commands to the log. Those that are too long for this node, or come too early, are rejected alone.
    ///
    /// - Returns: how many bytes the items had.
    /// - Throws: `WireError` for a broken item. The commands before it are appended.
    func appendCommands(
        _ items: ByteBuffer, count: Int, for server: HostedServer, from link: Link
    ) throws(WireError) -> Int {
        let first = server.core.lastIndex.next
        var index = first
        var position = 0
        var fault: ItemFault?
        var appended: [AppendedItem] = []
        let knowsSessions = knowsSessions(server)
        var tooLong: [UInt64] = []
        var tooEarly: [UInt64] = []
        let time = entryTime(for: server)
        let term = server.core.term
        items.withUnsafeReadableBytes { bytes in
            while index - first + tooLong.count + tooEarly.count < count, fault == nil {
                if let correlation = skipTooLong(in: bytes, at: &position) {
                    tooLong.append(correlation)
                    continue
                }
                if !knowsSessions, let correlation = skipTooEarly(in: bytes, at: &position) {
                    tooEarly.append(correlation)
                    continue
                }
                // All commands that fit into one batch are encoded in one go, directly into the log's buffer.
                let rest = bytes.count - position
                let left = count - tooLong.count - tooEarly.count - (index - first)
                let more = left * (EntryHeader.byteCount - CommandBatch.itemByteCount)
                let room = max(min(rest + more, Limits.appendBytes), nextEntryLength(in: bytes, at: position))
                openBatch(of: server, at: index, reserving: min(room, Limits.appendBytes))
                encode(
                    bytes, &position, from: &index, through: index + (left - 1), room: room, term: term, time: time,
                    into: server, link: link, knowsSessions: knowsSessions, appended: &appended, fault: &fault)
            }
        }
        let taken = index - first
        if taken > 0 {
            guard case .success(first) = server.core.propose(count: taken) else {
                preconditionFailure("\(server.creation.id) took \(taken) commands but does not lead")
            }
            server.counters.commands += UInt64(taken)
            server.commitClock.appended(through: first + (taken - 1), count: taken, at: now)
            server.counters.commandBytes += UInt64(position)
        }
        if !appended.isEmpty { answerAppended(appended, of: server, to: link) }
        if !tooLong.isEmpty {
            let reason = "the limit of \(identity.name) is \(configuration.commandBytes) bytes (command-max-bytes)"
            reject(tooLong, server: server.uid, FlotillaError(.tooLarge, reason), on: link)
        }
        if !tooEarly.isEmpty {
            let reason = "\(server.creation.id) has just begun to lead, and can't say yet which sessions have ended"
            reject(tooEarly, server: server.uid, FlotillaError(.busy, reason), on: link)
        }
        if let fault { throw WireError(.malformed, "command \(taken) of a frame: \(describe(fault))") }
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
            let reason = "\(server.creation.id) has never heard of the session of this command; another member may lead"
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

    /// Skips the next item if it is complete and longer than this node allows.
    ///
    /// - Returns: its correlation.
    private func skipTooLong(in bytes: UnsafeRawBufferPointer, at position: inout Int) -> UInt64? {
        let length = nextEntryLength(in: bytes, at: position) - EntryHeader.byteCount
        guard length > configuration.commandBytes else { return nil }
        defer { position += CommandBatch.itemByteCount + length }
        return UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: position + 8, as: UInt64.self))
    }

    /// Skips the next item if it is complete, belongs to a session, and asks for an answer as soon as it is appended.
    /// The answer might be wrong: if the session has ended, the command is skipped in the log.
    ///
    /// - Returns: its correlation.
    private func skipTooEarly(in bytes: UnsafeRawBufferPointer, at position: inout Int) -> UInt64? {
        let length = nextEntryLength(in: bytes, at: position) - EntryHeader.byteCount
        guard length > 0 else { return nil }
        let start = position + CommandBatch.itemByteCount
        let body = UnsafeRawBufferPointer(rebasing: bytes[start..<start + length])
        guard Self.isAppendOfSession(body) else { return nil }
        defer { position = start + length }
        return UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: position + 8, as: UInt64.self))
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
        room: Int, term: Term, time: UInt64, into server: HostedServer, link: Link, knowsSessions: Bool,
        appended: inout [AppendedItem], fault: inout ItemFault?
    ) {
        var taken = 0
        var next = position
        let start = index
        var found: ItemFault?
        let limit = configuration.commandBytes
        server.open.bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { output in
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
                if used + entryLength > room { break }
                let body = UnsafeRawBufferPointer(start: item + CommandBatch.itemByteCount, count: length)
                let checksum = UInt32(littleEndian: item.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
                guard Checksum.crc32c(body) == checksum else {
                    found = .checksum
                    break
                }
                guard CommandPrefix.length(in: body) != nil, let mode = ReplyMode(rawValue: body[0]), mode.isServed,
                    body[1] & 1 == 0 || CommandPrefix.session(in: body)?.isInOrder == true
                else {
                    found = .prefix
                    break
                }
                // `skipTooEarly` takes it.
                if !knowsSessions, Self.isAppendOfSession(body) { break }
                let place = start + taken
                EntryHeader(
                    kind: .command, bodyLength: UInt32(truncatingIfNeeded: length), index: place, term: term,
                    time: time, bodyChecksum: checksum
                ).store(to: target + used)
                UnsafeMutableRawBufferPointer(start: target + used + EntryHeader.byteCount, count: length)
                    .copyMemory(from: body)
                let correlation = UInt64(littleEndian: item.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
                if mode == .leader {
                    server.pending.append(place, link: link.id, correlation: correlation, bytes: length)
                    link.openCommands += 1
                    link.openCommandBytes += length
                } else if mode == .afterAppend {
                    appended.append(
                        AppendedItem(
                            correlation: correlation, index: place, session: CommandPrefix.session(in: body)?.id))
                }
                used += entryLength
                next += CommandBatch.itemByteCount + length
                taken += 1
            }
            return used
        }
        server.open.count += taken
        server.open.lastTerm = term
        index = start + taken
        position = next
        fault = found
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
