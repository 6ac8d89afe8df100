import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Queues frames of commands, in order, while the event loop has no time or the member has used up its
/// `AppendWindow`.
extension Engine {
    /// Appends the commands of a frame to the log, or adds the frame to the member's `delayed` queue.
    @inline(__always)
    func appendOrDelay(_ items: ByteBuffer, count: Int, for server: HostedServer, from link: Link) throws(WireError) {
        let isNext =
            server.isPlain || server.delayed.isEmpty && !mustAwaitMachine(of: server, adding: items.readableBytes)
        let isShort = items.readableBytes <= configuration.shortFrameBytes
        guard isNext, isShort ? mayAppendShortFrame(of: count, to: server) : mayAppend(items, count: count, to: server)
        else { return hold(items, count: count, from: link, in: &server.delayed) }
        let began = isShort ? nil : stopwatch()
        _ = try appendCommands(items, count: count, for: server, from: link)
        if let began { endStep(of: server, since: began) }
    }

    /// Checks only the number of entries, because adding up their sizes would cost more than appending a short frame.
    @inline(__always)
    private func mayAppendShortFrame(of count: Int, to server: HostedServer) -> Bool {
        let entries = server.core.lastIndex - server.core.durableIndex + count
        return entries <= appendWindow.guaranteedEntries
            || entries <= appendWindow.size(for: server.slot, isFlushBehind: false, at: now).entries
    }

    private func mayAppend(_ items: ByteBuffer, count: Int, to server: HostedServer) -> Bool {
        budget.allowsStep(of: server.flow)
            && freeWindow(of: server).commandsThatFit(of: count, bytes: items.readableBytes) == count
    }

    /// Returns the part of the member's window that its non-durable entries do not occupy.
    private func freeWindow(of server: HostedServer) -> AppendWindow.Size {
        let (table, first) = (server.table, server.core.durableIndex.next)
        let isFlushBehind = server.log.work.isWritingSegments && table.byteCount > 2 * configuration.logFileBytes
        var free = appendWindow.size(for: server.slot, isFlushBehind: isFlushBehind, at: now)
        free.entries -= server.core.lastIndex - server.core.durableIndex
        if table.contains(first) {
            let extent = table.extent(from: first, through: table.lastIndex, bytes: free.bytes)
            free.bytes = extent.through < table.lastIndex ? 0 : free.bytes - extent.bytes
        }
        if open.server === server { free.bytes -= open.bytes.readableBytes }
        return free
    }

    /// Returns whether the first delayed frame can be appended as soon as the event loop has time. Rejects all delayed
    /// frames if the member no longer accepts commands.
    func isDelayedFrameReady(of server: HostedServer) -> Bool {
        admitDelayedCommands(server) && !freeWindow(of: server).isEmpty
            && server.delayed.first.map { mayAppend($0, to: server) } == true
    }

    private func admitDelayedCommands(_ server: HostedServer) -> Bool {
        guard !server.delayed.isEmpty else { return false }
        guard let refusal = refusalOfCommands(by: server) else { return true }
        reject(entryMemory.drain(&server.delayed), by: server, refusal)
        return false
    }

    /// Appends as much of the first delayed frame of `server` as the member's window allows, if the frame is ready.
    ///
    /// - Returns: whether any command was appended.
    func appendDelayedFrame(of server: HostedServer) -> Bool {
        guard isDelayedFrameReady(of: server), let frame = server.delayed.first else { return false }
        let began = stopwatch()
        append(freeWindow(of: server).commandsThatFit(of: frame.count, bytes: frame.bytes), from: \.delayed, of: server)
        endStep(of: server, since: began)
        return true
    }

    /// Appends the member's queued commands of both priorities. Called before a session is closed, so that the closing
    /// entry does not overtake the session's commands.
    func appendAllWaitingCommands(of server: HostedServer) {
        if admitDelayedCommands(server) { append(.max, from: \.delayed, of: server) }
        appendLowPriorityCommands(of: server, all: true)
    }
}
