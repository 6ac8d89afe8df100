import Flotilla
import Foundation

/// Injects faults that test session leases. Each fault affects a lock holder and a queue worker (the victims), or the
/// node that hosts the leaders of their clusters.
@MainActor final class SoakLeaseFaults {
    enum Kind: CaseIterable {
        /// The leader's outgoing messages to its peers are dropped, and the victims can reach only that leader.
        case deposedLeader
        /// The leader is suspended until another leader is elected, and the victims can reach only the old leader.
        case suspendedLeader
        case killedLeader
        /// A random node fault from `SoakFaults`.
        case anyNodes
        case cutOffHolder
        case suspendedHolder
        case killedHolder
        case stoppedHolder
    }

    /// The time within which a lock must be granted to its next holder. It is much longer than the requested lease plus
    /// an election, but shorter than the nodes' default lease.
    private static let takeoverLimit = Duration.seconds(40)

    private let applications: SoakApplications
    private let nodeFaults: SoakFaults
    private var random: SeededRandom

    private var stage: SoakStage { applications.stage }
    private var journal: SoakJournal { stage.journal }

    init(of applications: SoakApplications) {
        self.applications = applications
        random = applications.stage.makeRandom()
        nodeFaults = SoakFaults(on: applications.stage) { [client = applications.client] node, _ in
            // Ignore errors, because a failed leadership transfer changes nothing.
            try? await client.locks("locks").transferLeadership(to: NodeName(node.name))
        }
    }

    /// Injects faults in rounds that contain each kind once, in random order. Even the shortest run completes one
    /// round.
    func run() async throws {
        for kind in Kind.allCases.shuffled(using: &random) { try await strike(kind) }
        while !stage.isTimeUp {
            for kind in Kind.allCases.shuffled(using: &random) where !stage.isTimeUp { try await strike(kind) }
        }
    }

    private func strike(_ kind: Kind) async throws {
        try await applications.waitForProgress()
        // For a suspended holder, use the lock that is held with `withLock`, because only `withLock` throws `LockLost`.
        let lock = SoakApplications.keptLocks[kind == .suspendedHolder ? 0 : Int.random(in: 0...1, using: &random)]
        let leader = try await commonLeader()
        let grant = try await journal.value("somebody holds lock \(lock)", about: lock) {
            try applications.check()
            return applications.locks.holder(of: lock)
        }
        let workers = applications.running.filter { $0.role != "holder" }.shuffled(using: &random)
        let victims = applications.running.filter { $0.name == grant.process } + workers.prefix(1)
        journal.note(
            "fault: \(kind); \(leader.name) leads, \(grant) holds \(lock), the victims are \(victims.map(\.name))")
        var hasHit = true
        switch kind {
        case .deposedLeader: try await depose(leader, with: victims, holding: grant)
        case .suspendedLeader: hasHit = try await suspend(leader, with: victims, holding: grant)
        case .killedLeader:
            try await leader.stop()
            _ = try await self.leader(of: "locks", except: leader)
            try await leader.start()
        case .anyNodes: try await nodeFaults.strike()
        case .cutOffHolder: try await confine(victims, to: []) { try await waitForTakeover(of: grant) }
        case .suspendedHolder: try await suspend(victims, holding: grant)
        case .killedHolder: try await replace(victims, holding: grant, applications.kill)
        case .stoppedHolder: try await replace(victims, holding: grant, applications.stop)
        }
        journal.note("fault: \(kind) is over")
        journal.count("fault \(kind)", succeeded: hasHit)
    }

    // MARK: Leaders

    private typealias Victims = [SoakApplications.Application]

    private func depose(_ leader: SoakNode, with victims: Victims, holding grant: SoakLockChecker.Grant) async throws {
        try await confine(victims, to: [leader]) {
            stage.network.cut(leader.ports.relay, .outgoing)
            try await waitForTakeover(of: grant)
            stage.network.reconnect(leader.ports.relay)
        }
    }

    /// Suspends the leader until another leader is elected, while the victims can reach only the old leader.
    ///
    /// - Returns: whether the holder has lost its lock. The holder may keep the lock if the same node is elected again.
    private func suspend(
        _ leader: SoakNode, with victims: Victims, holding grant: SoakLockChecker.Grant
    ) async throws -> Bool {
        try await confine(victims, to: [leader]) {
            leader.signal(SIGSTOP)
            _ = try await self.leader(of: "locks", except: leader)
            // The resumed leader finds queued keep-alives before it learns that it has been deposed.
            leader.signal(SIGCONT)
            return try await isTakenOver(grant)
        }
    }

    /// Returns the node that hosts the lock cluster's leader. Also tries to move the queue's leadership there, so that
    /// one fault affects both clusters.
    private func commonLeader() async throws -> SoakNode {
        let node = try await leader(of: "locks")
        if try await leader(of: "jobs") !== node {
            let moved: Void? = try? await applications.client.queue("jobs").transferLeadership(to: NodeName(node.name))
            journal.count("transfer of the queue", succeeded: moved != nil)
        }
        return node
    }

    private func leader(of cluster: String, except silent: SoakNode? = nil) async throws -> SoakNode {
        try await journal.value("\(cluster) has a leader", about: cluster) {
            for node in stage.nodes where node !== silent {
                let servers = await node.overviewIfUp()?.servers ?? []
                if servers.contains(where: { "\($0.cluster)" == cluster && $0.state == "leader" }) { return node }
            }
            return nil
        }
    }

    // MARK: Applications

    /// Runs `work` while the victims can reach only the given nodes.
    private func confine<Value>(
        _ victims: Victims, to nodes: [SoakNode], during work: @MainActor () async throws -> Value
    ) async throws -> Value {
        for client in victims.flatMap(\.clients) { stage.network.confine(client, to: Set(nodes.map(\.ports.relay))) }
        defer { stage.network.endConfinements() }
        return try await work()
    }

    private func suspend(_ victims: Victims, holding grant: SoakLockChecker.Grant) async throws {
        for victim in victims {
            try applications.events.add(.suspended, of: victim.name)
            victim.process.signal(SIGSTOP)
        }
        try await waitForTakeover(of: grant)
        for victim in victims { victim.process.signal(SIGCONT) }
        try await applications.wait(until: "\(grant) gets LockLost", about: grant.process) {
            applications.locks.overtaken.isEmpty
        }
        for victim in victims { try applications.events.add(.recovered, of: victim.name) }
    }

    private func replace(
        _ victims: Victims, holding grant: SoakLockChecker.Grant,
        _ end: @MainActor (SoakApplications.Application) async throws -> Void
    ) async throws {
        for victim in victims { try await end(victim) }
        try await waitForTakeover(of: grant)
        for victim in victims { try await applications.start(victim.role) }
    }

    /// Waits for a later grant of the same lock.
    ///
    /// - Returns: whether the lock was granted again within `takeoverLimit`.
    private func isTakenOver(_ grant: SoakLockChecker.Grant) async throws -> Bool {
        try await journal.hope(for: Self.takeoverLimit) {
            try applications.check()
            return applications.locks.latest[grant.lock] != grant
        }
    }

    private func waitForTakeover(of grant: SoakLockChecker.Grant) async throws {
        guard try await !isTakenOver(grant) else { return }
        throw SoakFailure(
            "nobody has got lock \(grant.lock) from \(grant) within \(Self.takeoverLimit)", about: grant.lock)
    }
}
