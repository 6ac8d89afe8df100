import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Frames of commands that wait, in order, for time on the event loop or for the disk.
extension Kernel {
    /// The entries of all servers share one write-ahead log, and wait behind at most this much of each.
    private static let undurableBytes = 8 << 20

    /// Appends the commands of a frame, or lets them wait.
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

    /// Whether a delayed frame needs only time. All are rejected if the server takes no commands any more.
    func isDelayedFrameReady(of server: HostedServer) -> Bool {
        admitDelayedCommands(server) && !isAheadOfDisk(server)
    }

    private func admitDelayedCommands(_ server: HostedServer) -> Bool {
        guard !server.delayed.isEmpty else { return false }
        guard let refusal = refusalOfCommands(by: server) else { return true }
        reject(entryMemory.drain(&server.delayed), by: server, refusal)
        return false
    }

    /// - Returns: whether a frame was appended.
    func appendDelayedFrame(of server: HostedServer) -> Bool {
        guard isDelayedFrameReady(of: server), let frame = server.delayed.first else { return false }
        let began = stopwatch()
        append(frame.count, from: \.delayed, of: server)
        endStep(of: server, since: began)
        return true
    }

    /// Appends the commands that wait, of both priorities. The end of a session must not overtake them.
    func appendAllWaitingCommands(of server: HostedServer) {
        if admitDelayedCommands(server) { append(.max, from: \.delayed, of: server) }
        appendLowPriorityCommands(of: server, all: true)
    }
}
