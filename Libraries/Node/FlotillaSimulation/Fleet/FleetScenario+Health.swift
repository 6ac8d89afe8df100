import FlotillaConsensus
import FlotillaFleet
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that clusters stay writable after a stop that `can-stop` has approved, and after an automatic removal.
extension FleetScenario {
    /// Asks whether one or two nodes may stop. If they may, stops them until every cluster that accepted writes before
    /// accepts writes again. No other fault may begin meanwhile.
    func tryStop(_ probe: HealthProbe) {
        let hosts = Array(random.shuffled(truth.running).prefix(random.pick([1, 1, 2])))
        let fleet = probe.observe()
        let check = StopCheck(stopping: Set(hosts.map { world.computers[$0].name }), in: fleet, after: fleet)
        guard check.obstacles.isEmpty else { return world.report.count("stops that can-stop refuses") }
        world.report.count("stops that can-stop approves")
        let working = clusters.filter { probe.works($0, for: 2) }
        let repairs = pendingRepairs(independentOf: hosts)
        for host in hosts { world.computers[host].kill("can-stop has approved") }
        let cause = "the stop of \(hosts.map { "n\($0 + 1)" })"
        expectWrites(in: working, probe, else: .safeStop, after: cause) { cluster in
            // A repair may use a node's reserve, and the node's clusters then reject new data with or without the stop.
            let voters = oracle.configurations[cluster]?.voters.compactMap(truth.host) ?? []
            return probe.lacksCapacity(cluster) && !hostsFilled(by: repairs).isDisjoint(with: voters)
        }
        for host in hosts { world.computers[host].start() }
        _ = world.serve(hosts)
        world.wait(FleetTruth.noticeTime)
    }

    /// Returns the voters of each cluster whose repair does not depend on `stopping`. Such a cluster is already adding
    /// a member, or has an unreachable voter for whose replacement those hosts lack capacity.
    private func pendingRepairs(independentOf stopping: [Int]) -> [ClusterID: [Member]] {
        let reachable = truth.running.filter(truth.isWellConnected)
        var repairs: [ClusterID: [Member]] = [:]
        for cluster in clusters {
            guard let configuration = oracle.configurations[cluster] else { continue }
            let voters = Array(configuration.voters)
            let lacksVoter = voters.compactMap(truth.host).count(where: reachable.contains) < voters.count
            let losesTarget = stopping.contains { truth.hasAmpleCapacity($0, for: cluster) }
            if configuration.members.count > voters.count || lacksVoter && !losesTarget { repairs[cluster] = voters }
        }
        return repairs
    }

    /// Returns the hosts that have received a new member for one of `repairs`, and whose disks no other program has
    /// filled.
    private func hostsFilled(by repairs: [ClusterID: [Member]]) -> Set<Int> {
        let newcomers = repairs.flatMap { cluster, voters in
            (oracle.configurations[cluster]?.members ?? []).filter { !voters.map(\.uid).contains($0.uid) }
        }
        return Set(newcomers.compactMap(truth.host)).subtracting(truth.fullHosts)
    }

    /// Lets another program fill the disks of some hosts, and then stops nodes or makes a cluster smaller.
    func tryFullDisks(_ probe: HealthProbe) {
        let full =
            hostsThatAResizeWouldKeep() ?? Array(random.shuffled(truth.running).prefix(random.pick([1, 2, 2, 3])))
        world.note("the disks of \(full.map { "n\($0 + 1)" }) are nearly full")
        truth.fullHosts = Set(full)
        world.wait(2 * FleetTruth.noticeTime)
        for cluster in clusters where probe.works(cluster, for: 2) { tryRemovals(from: cluster, probe) }
        tryStop(probe)
        if !clusters.allSatisfy({ probe.works($0) }) {
            world.report.count("full disks that make clients fail")
            world.wait(UInt64(HealthProbe.roundsToReport) * FleetTruth.second)
        }
        truth.fullHosts = []
    }

    /// Returns the two hosts that the placement prefers among those of a large cluster with five voters, if there is
    /// such a cluster. Full disks on random hosts would rarely matter to a resize.
    private func hostsThatAResizeWouldKeep() -> [Int]? {
        let large = clusters.filter { truth.stateBytes[$0, default: 0] > 0 }.compactMap { world.leader(of: $0)?.server }
        guard let leader = large.first(where: { $0.core.configuration.seats == 5 }) else { return nil }
        func rank(_ voter: Member) -> UInt64 { Placement.rank(of: voter.id.node, for: leader.creation.clusterName) }
        return leader.core.configuration.voters.sorted { rank($0) < rank($1) }.prefix(2).compactMap(truth.host)
    }

    /// Resizes a managed cluster from five voters to three.
    private func tryRemovals(from cluster: ClusterID, _ probe: HealthProbe) {
        guard truth.hosts.allSatisfy(truth.isWellConnected), let members = oracle.configurations[cluster],
            members.isManaged, members.seats > 3, manage(cluster, voters: 3)
        else { return }
        world.report.count("resizes beside full disks")
        _ = world.advance(for: 20 * FleetTruth.second) { oracle.configurations[cluster]?.members.count == 3 }
        expectWrites(in: [cluster], probe, else: .safeRemoval, after: "a resize")
    }

    private func expectWrites(
        in clusters: [ClusterID], _ probe: HealthProbe, else rule: Violation.Rule, after cause: String,
        hasOtherCause: (ClusterID) -> Bool = { _ in false }
    ) {
        probe.forgetSuccesses()
        var waiting = clusters
        _ = world.advance(for: 20 * FleetTruth.second, every: FleetTruth.second / 4) {
            waiting.removeAll { probe.works($0) }
            return waiting.isEmpty
        }
        // Give the latest round of requests time to be answered.
        if !waiting.isEmpty { _ = world.advance(for: FleetTruth.second) { waiting.allSatisfy(hasOtherCause) } }
        guard let failing = waiting.first(where: { !hasOtherCause($0) }) else { return }
        world.fail(rule, "clients fail after \(cause)\(probe.refusals(of: failing)): \(world.state(of: failing))")
    }
}
