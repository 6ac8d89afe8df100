import FlotillaStorage
import FlotillaWire
import NIOCore

/// Appends low-priority commands, a few per event loop turn, after the commands of normal priority.
extension Engine {
    /// The maximum number of low-priority commands that a member appends in one event loop turn.
    private static let lowPriorityPerTurn = 16

    /// Appends queued low-priority commands to the leader's log.
    ///
    /// - Parameter all: whether to append all queued commands, rather than at most `lowPriorityPerTurn`.
    /// - Returns: whether more commands are ready to be appended in the next event loop turn.
    @discardableResult
    func appendLowPriorityCommands(of server: HostedServer, all: Bool = false) -> Bool {
        guard !server.lowPriority.isEmpty else { return false }
        dropCommandsOfClosedLinks(server)
        if let refusal = refusalOfEntries(by: server) ?? refusalOfHalted(server) {
            // Keep the commands queued during a leadership transfer, so that this leader can append them if the
            // transfer fails.
            if refusal.code == .transferring { return false }
            reject(entryMemory.drain(&server.lowPriority), by: server, refusal)
            return false
        }
        // Without free capacity, keep the commands queued instead of rejecting them, because they were already
        // accepted. A periodic check retries them.
        guard hasCapacityForLowPriority, isVersionKnown(to: server),
            !isAnyPeerFull || refusalForFullMembers(of: server) == nil
        else { return false }
        append(all ? .max : Self.lowPriorityPerTurn, from: \.lowPriority, of: server)
        return server.lowPriority.first.map { mayAppend($0, to: server) } ?? false
    }

    var hasCapacityForLowPriority: Bool {
        entryMemory.fits() && !walStatus.limitReached && !walStatus.diskFull && !isStopping
    }

    /// Discards the queued low-priority commands whose connections have closed.
    private func dropCommandsOfClosedLinks(_ server: HostedServer) {
        _ = entryMemory.drain(&server.lowPriority) { links[$0.link.id] == nil }
    }

    /// Schedules another attempt to append the low-priority commands that are waiting for memory or disk space.
    func checkLowPriorityCommands() {
        for server in trackedServers where !server.isObsolete && !server.lowPriority.isEmpty { markDirty(server) }
    }
}
