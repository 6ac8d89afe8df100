import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Checks the data of a restore against this node's free capacity while the data arrives. A member that does not fit is
/// deleted before the node's other clusters have to reject writes.
extension Kernel {
    /// The memory of the staged members that must leave the node's reserve unused.
    var provisionalBytes: Int {
        let limited = stagedServers.filter(\.sparesReserve)
        return limited.isEmpty
            ? 0 : limited.reduce(capacity.restores?.claimedBytes ?? 0) { $0 + capacity.states[$1.slot] }
    }

    /// Admits the next `bytes` of a restore, or deletes the member and throws.
    ///
    /// - Parameter announced: the number of bytes that are known to follow.
    func admitRestored(_ bytes: Int, announced: Int = 0, for server: HostedServer) throws(FlotillaError) {
        if let error = refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: 0, diskBytes: bytes + announced)) {
            abandonRestore(of: server, because: error)
            throw error
        }
        server.staging?.receivedBytes += bytes
    }

    /// Returns the claim that limits the memory of a state machine while it is restored from a snapshot.
    func claim(for file: SnapshotFile, of server: HostedServer) -> RestoreBudget.Claim? {
        guard !server.isCatalogue, let budget = capacity.restores else { return nil }
        guard server.sparesReserve else { return RestoreBudget.Claim(for: Int(clamping: file.bytes), in: budget) }
        updateOwnCapacity()
        let check = Eligibility(for: .addition, share: .restore)
        let available = capacity.estimator.free.memory.map { check.availableBytes(in: $0, for: .max) } ?? 0
        let spare = budget.spareBytes(afterAdding: available - capacity.reservations.outstanding.memoryBytes)
        return RestoreBudget.Claim(for: Int(clamping: file.bytes), in: budget, spareBytes: spare)
    }

    /// Deletes a member whose restored state has exceeded its limit, and tells the client how much memory is missing.
    ///
    /// - Returns: `false` if the member is not part of a restore with a limit.
    func endRestore(of server: HostedServer, needing bytes: Int) -> Bool {
        guard server.sparesReserve else { return false }
        let error =
            refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: bytes, diskBytes: 0))
            ?? Eligibility.Shortfall(resource: .memory, bytes: 1).error(on: identity.name)
        abandonRestore(of: server, because: error)
        return true
    }

    private func refusal(ofRestore server: HostedServer, growingBy more: MemberSize) -> FlotillaError? {
        guard let staging = server.staging, server.sparesReserve else { return nil }
        let present = MemberSize(memoryBytes: stateBytes(of: server), diskBytes: staging.receivedBytes)
        let check = Eligibility(for: .addition, size: present + more, counted: present, share: .restore)
        updateOwnCapacity()
        return check.shortfall(on: facts(about: identity.id, named: identity.name))?.error(on: identity.name)
    }
}
