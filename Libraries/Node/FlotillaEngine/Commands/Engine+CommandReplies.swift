import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Sends the replies of state machines to the waiting clients.
extension Engine {
    /// Sends the replies to the entries starting at `first` to their clients. Consecutive replies on one connection
    /// share a frame.
    func reply(_ replies: borrowing Replies, from first: LogIndex, for server: HostedServer) {
        var offset = 0
        let count = replies.ends.count
        var refused = replies.refused[...]
        var repeated = replies.repeated[...]
        var withheld = replies.withheld[...]
        while offset < count {
            guard let waiter = server.pending.remove(first + offset) else {
                offset += 1
                continue
            }
            if let index = withheld.remove(offset) {
                waitForReply(to: index, waiter, isOfSession: isOfSession(first + offset, server), of: server)
                offset += 1
                continue
            }
            guard let link = links[waiter.link] else {
                offset += 1
                continue
            }
            link.openCommands -= 1
            link.openCommandBytes -= waiter.bytes
            while let next = refused.first, next.position < offset { refused.removeFirst() }
            if let refusal = refused.first, refusal.position == offset {
                let error = error(for: refusal.refusal, of: first + offset, by: server)
                // Combine consecutive rejections with the same reason into one frame, because an expired session can
                // cause thousands of them.
                var correlations = [waiter.correlation]
                offset += 1
                refused.removeFirst()
                while refusal.refusal != .unreadable, let next = refused.first, next.position == offset,
                    next.refusal == refusal.refusal,
                    let waiter = server.pending.remove(first + offset, if: waiter.link)
                {
                    link.openCommands -= 1
                    link.openCommandBytes -= waiter.bytes
                    correlations.append(waiter.correlation)
                    offset += 1
                    refused.removeFirst()
                }
                reject(correlations, server: server.uid, error, on: link)
                continue
            }
            if replies.length(at: offset) > Limits.commandBytesMax {
                reject([waiter.correlation], server: server.uid, replyTooLong(replies.length(at: offset)), on: link)
                offset += 1
                continue
            }
            link.writeResults(.results, server: server.uid, term: server.core.term) { buffer in
                let start = buffer.writerIndex
                var written = 0
                var correlation = waiter.correlation
                while true {
                    let index = repeated.remove(offset) ?? first + offset
                    writeResult(replies, at: offset, index: index, correlation: correlation, into: &buffer)
                    offset += 1
                    written += 1
                    // Finish the frame if the next reply would make it too long, is a rejection, is deferred, or
                    // belongs to another connection.
                    guard offset < count,
                        buffer.writerIndex - start + replies.length(at: offset) < Limits.appendBytes,
                        refused.first.map({ $0.position != offset }) ?? true, !withheld.begins(at: offset),
                        let next = server.pending.remove(first + offset, if: waiter.link)
                    else { return written }
                    correlation = next.correlation
                    link.openCommands -= 1
                    link.openCommandBytes -= next.bytes
                }
            }
            answerBudget.chargeOutput(on: link, to: server.flow)
            markDirty(link)
        }
    }

    /// Whether the command at an index, which was just applied, belongs to a session.
    private func isOfSession(_ index: LogIndex, _ server: HostedServer) -> Bool {
        guard var command = server.table.entry(at: index) else { return server.machine.sessions.isAwaited(index) }
        command.moveReaderIndex(forwardBy: EntryHeader.byteCount)
        return CommandPrefix.session(in: command) != nil
    }

    /// Returns the error to send for the just-applied command at `index`, for which the state machine produced no
    /// reply.
    private func error(
        for refusal: Replies.Refusal, of index: LogIndex, by server: HostedServer
    ) -> FlotillaError {
        guard refusal == .unreadable, var command = server.table.entry(at: index) else {
            return error(for: refusal, by: server)
        }
        command.moveReaderIndex(forwardBy: EntryHeader.byteCount)
        command.moveReaderIndex(forwardBy: command.withUnsafeReadableBytes { CommandPrefix.length(in: $0) } ?? 0)
        return unreadable(command, because: nil, by: server)
    }

    func replyTooLong(_ length: Int) -> FlotillaError {
        FlotillaError(
            .replyGone, "the command was applied; its reply has \(length) bytes, the limit is \(Limits.commandBytesMax)"
        )
    }

    func error(for refusal: Replies.Refusal, by server: HostedServer) -> FlotillaError {
        switch refusal {
        case .unreadable:
            FlotillaError(.malformed, "the state machine of \(server.creation.id) can't read this command")
        case .unknownSession:
            FlotillaError(
                .sessionExpired,
                "the session of this command has expired or was closed in \(server.creation.clusterName)")
        case .replyGone:
            FlotillaError(.replyGone, "the command was applied before, and its reply is not known any more")
        }
    }

    private func writeResult(
        _ replies: borrowing Replies, at offset: Int, index: LogIndex, correlation: UInt64,
        into buffer: inout ByteBuffer
    ) {
        let length = replies.length(at: offset)
        let start = replies.ends[offset] - length
        let total = ResultBatch.itemByteCount + length
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: total) { output in
            guard let target = output.baseAddress else { return 0 }
            target.storeBytes(of: correlation.littleEndian, as: UInt64.self)
            target.storeBytes(of: index.rawValue.littleEndian, toByteOffset: 8, as: UInt64.self)
            target.storeBytes(of: UInt32(truncatingIfNeeded: length).littleEndian, toByteOffset: 16, as: UInt32.self)
            replies.bytes.withUnsafeReadableBytes { bytes in
                UnsafeMutableRawBufferPointer(start: target + ResultBatch.itemByteCount, count: length)
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes[start..<start + length]))
            }
            return total
        }
    }
}

extension ArraySlice<(position: Int, index: LogIndex)> {
    /// Returns whether the slice's first element has the given `position`.
    fileprivate func begins(at position: Int) -> Bool { first.map { $0.position == position } ?? false }

    /// Discards the elements before `position`, and returns the log index stored for `position`, or `nil` if there is
    /// none. `position` must not decrease between calls.
    fileprivate mutating func remove(_ position: Int) -> LogIndex? {
        guard !isEmpty else { return nil }
        while let next = first, next.position < position { removeFirst() }
        return first.flatMap { $0.position == position ? $0.index : nil }
    }
}
