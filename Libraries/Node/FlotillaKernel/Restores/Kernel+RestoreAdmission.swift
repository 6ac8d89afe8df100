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
            ? 0 : limited.reduce(engine.restoringBytes) { $0 + engine.countedBytes(of: $1) }
    }

    /// Admits the next `bytes` of a restore, or deletes the member and throws.
    ///
    /// - Parameter announced: the number of bytes that are known to follow.
    func admitRestored(_ bytes: Int, announced: Int = 0, for server: HostedServer) throws(FlotillaError) {
        if let error = refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: 0, diskBytes: bytes + announced)) {
            abandonRestore(of: server, because: error)
            throw error
        }
        server.fleet.staging?.receivedBytes += bytes
    }

    /// Deletes a member whose restored state has exceeded its limit, and tells the client how much memory is missing.
    ///
    /// - Returns: `false` if the member is not part of a restore with a limit.
    package func endRestore(of server: HostedServer, needing bytes: Int) -> Bool {
        guard server.sparesReserve else { return false }
        let error =
            refusal(ofRestore: server, growingBy: MemberSize(memoryBytes: bytes, diskBytes: 0))
            ?? Eligibility.Shortfall(resource: .memory, bytes: 1).error(on: identity.name)
        abandonRestore(of: server, because: error)
        return true
    }

    private func refusal(ofRestore server: HostedServer, growingBy more: MemberSize) -> FlotillaError? {
        guard let staging = server.fleet.staging, server.sparesReserve else { return nil }
        let present = MemberSize(memoryBytes: engine.stateBytes(of: server), diskBytes: staging.receivedBytes)
        let check = Eligibility(for: .addition, size: present + more, counted: present, share: .restore)
        updateOwnCapacity()
        return check.shortfall(on: facts(about: identity.id, named: identity.name))?.error(on: identity.name)
    }

    /// Limits a staged member to the memory that is free without the node's reserve.
    package func memoryForSnapshot(of server: HostedServer) -> Int? {
        guard server.sparesReserve else { return nil }
        updateOwnCapacity()
        let check = Eligibility(for: .addition, share: .restore)
        let available = engine.freeCapacity.memory.map { check.availableBytes(in: $0, for: .max) } ?? 0
        return available - reservations.outstanding.memoryBytes
    }
}
