import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Checks the data of a restore against this node's free capacity while the data arrives. A member that does not fit is
/// deleted before the node's other clusters have to reject writes.
extension Kernel {
    /// The memory of the unfinished restores that have a limit.
    var provisionalBytes: Int {
        guard !capacity.restoreLimits.members.isEmpty else { return 0 }
        return capacity.restoreLimits.members.compactMap { servers[$0] }
            .reduce(capacity.restores?.claimedBytes ?? 0) { $0 + capacity.states[$1.slot] }
    }

    /// Admits the next `bytes` of a restore, or deletes the member and throws.
    ///
    /// - Parameter announced: the number of bytes that are known to follow.
    func admitRestored(_ bytes: Int, announced: Int = 0, for server: HostedServer) throws(FlotillaError) {
        if let error = refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: 0, diskBytes: bytes + announced)) {
            delete(server)
            throw error
        }
        capacity.restoreLimits.noteReceived(bytes, by: server.uid)
    }

    /// Returns the claim that limits the memory of a state machine while it is restored from a snapshot.
    func claim(for file: SnapshotFile, of server: HostedServer) -> RestoreBudget.Claim? {
        guard !server.isCatalogue, let budget = capacity.restores else { return nil }
        var limit: RestoreBudget.Limit?
        if let exempt = capacity.restoreLimits.exemptSize(of: server.uid) {
            updateOwnCapacity()
            let check = Eligibility(for: .addition, share: .restore(exempt: exempt))
            let available = capacity.estimator.free.memory.map { check.availableBytes(in: $0, for: .max) } ?? 0
            limit = budget.limit(
                toAdding: available - capacity.reservations.outstanding.memoryBytes, above: exempt.memoryBytes)
        }
        return RestoreBudget.Claim(for: Int(clamping: file.bytes), in: budget, limit: limit)
    }

    /// Deletes a member whose restored state has exceeded its limit, and tells the client how much memory is missing.
    ///
    /// - Returns: `false` if the member is not part of a restore with a limit.
    func endRestore(of server: HostedServer, needing bytes: Int) -> Bool {
        guard capacity.restoreLimits.exemptSize(of: server.uid) != nil else { return false }
        let error =
            refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: bytes, diskBytes: 0))
            ?? Eligibility.Shortfall(resource: .memory, bytes: 1).error(on: identity.name)
        answerUploader(of: server, .error(error))
        delete(server)
        return true
    }

    private func refusal(ofRestore server: HostedServer, growingBy more: MemberSize) -> FlotillaError? {
        guard
            let check = capacity.restoreLimits.eligibility(
                of: server.uid, withState: stateBytes(of: server), growingBy: more)
        else { return nil }
        updateOwnCapacity()
        return check.shortfall(on: facts(about: identity.id, named: identity.name))?.error(on: identity.name)
    }
}
