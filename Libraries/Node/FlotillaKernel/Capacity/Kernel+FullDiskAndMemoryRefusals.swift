import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Backpressure on clients. A leader rejects commands with `busy` while its disk, its write-ahead log, its memory
/// tables or the client's connection is full, or while no majority of the voters can store more entries.
///
/// `Kernel+StateGrowthLimits` rejects the commands that add data earlier, when memory or disk space is nearly used up.
extension Kernel {
    /// Returns the error for `count` commands with a total size of `bytes`, or `nil` if the commands fit.
    func refusalForBackpressure(by server: HostedServer, on link: Link, count: Int, bytes: Int) -> FlotillaError? {
        if link.openCommands + count > Limits.openCommandsPerConnection {
            return FlotillaError(
                .busy, "more than \(Limits.openCommandsPerConnection) commands are open on this connection")
        }
        if link.openCommandBytes + bytes > Limits.openCommandBytesPerConnection, link.openCommands > 0 {
            return FlotillaError(
                .busy, "more than \(Limits.openCommandBytesPerConnection) bytes are open on this connection")
        }
        if let refusal = refusalForMemory(of: bytes, by: server) { return refusal }
        if walStatus.limitReached {
            return FlotillaError(.busy, "wal-max-total-bytes is reached on \(identity.name)")
        }
        if walStatus.diskFull {
            return FlotillaError(.busy, "the disk of the write-ahead log is full on \(identity.name)")
        }
        return isAnyPeerFull ? refusalForFullMembers(of: server) : nil
    }

    /// Returns an error if the leader needs members on full nodes to commit commands, and otherwise `nil`.
    func refusalForFullMembers(of server: HostedServer) -> FlotillaError? {
        // A full node refuses by its own limits, which leave the last memory to small clusters. Its followers do the same.
        guard !isFull else { return nil }
        let voters = server.core.peerOverview.filter { $0.isVoter && $0.isUp }
        let full = voters.filter { isFull($0.uid, of: server) }.compactMap { server.name(of: $0.uid)?.node.description }
        func hasCapacity(_ uid: ServerUID) -> Bool {
            uid == server.uid || server.core.isUp(uid) && !isFull(uid, of: server)
        }
        guard !full.isEmpty, !server.core.configuration.hasMajority(where: hasCapacity) else {
            return nil
        }
        return FlotillaError(
            .busy,
            """
            no majority of \(server.creation.clusterName) can store more entries: memory or write-ahead log space is \
            used up on \(full.joined(separator: ", "))
            """)
    }
}
