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
        let filling = hostsThatRepairsFill()
        for host in hosts { world.computers[host].kill("can-stop has approved") }
        let cause = "the stop of \(hosts.map { "n\($0 + 1)" })"
        expectWrites(in: working, probe, else: .safeStop, after: cause) { cluster in
            // A repair may use a node's reserve, and the node's clusters then reject new data with or without the stop.
            probe.lacksCapacity(cluster)
                && oracle.configurations[cluster]?.voters.compactMap(truth.host).contains(where: filling.contains)
                    == true
        }
        for host in hosts { world.computers[host].start() }
        _ = world.serve(hosts)
        world.wait(FleetTruth.noticeTime)
    }

    /// Returns the hosts that are receiving a new member of some cluster, and whose disks no other program has filled.
    private func hostsThatRepairsFill() -> Set<Int> {
        let newcomers = clusters.compactMap { oracle.configurations[$0] }.flatMap { configuration in
            configuration.members.filter { !configuration.voters.contains($0) }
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
