import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Queues frames of commands, in order, while the event loop has no time or too many of the member's entries are not
/// durable yet.
extension Kernel {
    /// The size of a member's non-durable entries above which its large frames are delayed. All members share one
    /// write-ahead log, so this limit bounds how long one member can delay the others.
    private static let undurableBytes = 8 << 20

    /// Appends the commands of a frame to the log, or adds the frame to the member's `delayed` queue.
    @inline(__always)
    func appendOrDelay(_ items: ByteBuffer, count: Int, for server: HostedServer, from link: Link) throws(WireError) {
        let isNext = server.isPlain || server.delayed.isEmpty
        let isShort = items.readableBytes <= configuration.shortFrameBytes
        guard isNext, isShort || budget.allowsStep(of: server.flow) && !isAheadOfDisk(server) else {
            return hold(items, count: count, from: link, in: &server.delayed)
        }
        let began = isShort ? nil : stopwatch()
        _ = try appendCommands(items, count: count, for: server, from: link)
        if let began { endStep(of: server, since: began) }
    }

    private func isAheadOfDisk(_ server: HostedServer) -> Bool {
        let (first, last) = (server.core.durableIndex.next, server.table.lastIndex)
        guard server.table.byteCount > Self.undurableBytes, server.table.contains(first) else { return false }
        return server.table.extent(from: first, through: last, bytes: Self.undurableBytes).through < last
    }

    /// Returns whether the first delayed frame can be appended as soon as the event loop has time. Rejects all delayed
    /// frames if the member no longer accepts commands.
    func isDelayedFrameReady(of server: HostedServer) -> Bool {
        admitDelayedCommands(server) && !isAheadOfDisk(server)
    }

    private func admitDelayedCommands(_ server: HostedServer) -> Bool {
        guard !server.delayed.isEmpty else { return false }
        guard let refusal = refusalOfCommands(by: server) else { return true }
        reject(entryMemory.drain(&server.delayed), by: server, refusal)
        return false
    }

    /// Appends the first delayed frame of `server` to the log, if the frame is ready.
    ///
    /// - Returns: whether a frame was appended.
    func appendDelayedFrame(of server: HostedServer) -> Bool {
        guard isDelayedFrameReady(of: server), let frame = server.delayed.first else { return false }
        let began = stopwatch()
        append(frame.count, from: \.delayed, of: server)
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
