import FlotillaStorage
import FlotillaWire
import NIOCore

/// Appends commands of low priority: a few in each turn, after those of normal priority.
extension Kernel {
    /// How many commands a turn appends.
    private static let lowPriorityPerTurn = 16

    /// Appends commands of low priority.
    ///
    /// - Parameter all: whether to append all of them, and not only as many as a turn allows.
    /// - Returns: whether the next turn should append more.
    @discardableResult
    func appendLowPriorityCommands(of server: HostedServer, all: Bool = false) -> Bool {
        guard !server.lowPriority.isEmpty else { return false }
        dropCommandsOfClosedLinks(server)
        if let refusal = refusalOfEntries(by: server) ?? refusalOfHalted(server) {
            // If the transfer fails, this leader goes on with them.
            if refusal.code == .transferring { return false }
            reject(entryMemory.drain(&server.lowPriority), by: server, refusal)
            return false
        }
        // These commands were accepted, so they are not rejected now: housekeeping notices when there is room again.
        guard hasCapacityForLowPriority, isVersionKnown(to: server),
            !isAnyPeerFull || refusalForFullMembers(of: server) == nil
        else { return false }
        append(all ? .max : Self.lowPriorityPerTurn, from: \.lowPriority, of: server)
        return server.lowPriority.first.map { !isBehindDelayed($0, of: server) } ?? false
    }

    var hasCapacityForLowPriority: Bool {
        entryMemory.fits() && !walStatus.limitReached && !walStatus.diskFull && !isStopping
    }

    /// Drops the commands of closed connections.
    private func dropCommandsOfClosedLinks(_ server: HostedServer) {
        _ = entryMemory.drain(&server.lowPriority) { links[$0.link.id] == nil }
    }

    /// Tries again to append commands that have waited for room.
    func checkLowPriorityCommands() {
        for server in trackedServers where !server.isDeleted && !server.lowPriority.isEmpty { markDirty(server) }
    }
}
