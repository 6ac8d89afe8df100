import FlotillaFleet
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Writes to and reads from every cluster once a second, and compares that experience with what `FleetHealth` reports.
final class HealthProbe {
    /// The number of rounds after which a cluster that fails its clients must be reported.
    static let roundsToReport = 30
    /// The number of successful rounds during which a failure may still be reported.
    private static let roundsToRecover = 8

    /// The recent experience with one cluster or node.
    private struct Record {
        var requests: [UInt64] = []
        var failedRounds = 0
        var successfulRounds = 0
        /// The number of consecutive rounds in which the report contradicted the experience.
        var contradictions = 0
    }

    private unowned let scenario: FleetScenario
    private let client: ScenarioClient
    private var records: [ClusterID: Record] = [:]
    private var falseAlarms: [String: Int] = [:]

    init(_ scenario: FleetScenario) {
        self.scenario = scenario
        client = ScenarioClient(world: scenario.world, host: ScenarioClient.otherHost)
    }

    private var world: World { scenario.world }

    /// Returns whether the latest write and read of a cluster have succeeded in each of the last `rounds` rounds.
    func works(_ cluster: ClusterID, for rounds: Int = 1) -> Bool { records[cluster]?.successfulRounds ?? 0 >= rounds }

    /// Forgets all successes, so that `works` reflects only requests that are sent from now on.
    func forgetSuccesses() {
        records = records.mapValues { Record(failedRounds: $0.failedRounds) }
    }

    /// Evaluates the last round, starts the next round, and repeats that every second.
    func run() {
        guard world.isRunning else { return }
        let failures = FleetHealth(observe()).failures
        for cluster in scenario.clusters {
            var record = records[cluster] ?? Record()
            let isSuccess = !record.requests.isEmpty && record.requests.allSatisfy { client.answer($0) != nil }
            record.failedRounds = isSuccess ? 0 : record.failedRounds + 1
            record.successfulRounds = isSuccess ? record.successfulRounds + 1 : 0
            compare(&record, of: cluster, with: failures)
            record.requests = probe(cluster)
            records[cluster] = record
        }
        compareNodes(with: failures)
        world.scheduler.after(FleetTruth.second) { [weak self] in self?.run() }
    }

    /// Describes why the latest requests to a cluster were rejected, for the text of a violation.
    func refusals(of cluster: ClusterID) -> String {
        (records[cluster]?.requests ?? []).compactMap(client.refusal).map { " (\($0))" }.joined()
    }

    /// Returns whether the latest write to a cluster was rejected for lack of memory or disk space.
    func lacksCapacity(_ cluster: ClusterID) -> Bool {
        records[cluster]?.requests.contains { client.refusal($0)?.code == .noRoom } ?? false
    }

    func close() { client.close() }

    private func probe(_ cluster: ClusterID) -> [UInt64] {
        guard let (host, leader) = world.leader(of: cluster) else { return [] }
        // Writing the same size again leaves the state unchanged, but counts as a command that adds data.
        let size = Int64(scenario.truth.stateBytes[cluster, default: 0])
        return [client.add(size, to: leader.uid, on: host), client.total(of: leader.uid, on: host)]
    }

    private func compare(_ record: inout Record, of cluster: ClusterID, with failures: [HealthProblem]) {
        let reported = failures.first { $0.clusterID == cluster }
        // Only the catalogue can name a cluster that has no member on a running node, and the probe does not ask it.
        let isReported = reported != nil || world.servers(of: cluster).isEmpty
        let isMissed = record.failedRounds >= Self.roundsToReport && !isReported
        let isInvented = record.successfulRounds > 0 && reported != nil
        record.contradictions = isMissed || isInvented ? record.contradictions + 1 : 0
        // One contradiction is no proof, because the cluster may have recovered since the last request.
        if isMissed, record.contradictions >= 3 {
            let error = refusals(of: cluster)
            world.fail(
                .noFalseAllClear, "clients fail\(error), and health names no failure: \(world.state(of: cluster))")
        }
        if isInvented, record.contradictions >= Self.roundsToRecover {
            world.fail(.noFalseAlarm, "clients succeed, and health reports: \(reported?.message ?? "")")
        }
    }

    private func compareNodes(with failures: [HealthProblem]) {
        for host in scenario.truth.hosts {
            let name = world.computers[host].name.description
            // A node learns only from its peers that the fleet has accepted its data directory.
            let isWorking = scenario.truth.running.contains(host) && scenario.truth.isWellConnected(host)
            let reported = isWorking ? failures.first { $0.node == name } : nil
            falseAlarms[name] = reported == nil ? 0 : falseAlarms[name, default: 0] + 1
            guard let reported, falseAlarms[name, default: 0] >= Self.roundsToReport else { continue }
            world.fail(.noFalseAlarm, "\(name) works, and health reports: \(reported.message)")
        }
    }

    /// Returns what `flotilla health` would learn now. The overviews pass through their wire encoding.
    func observe() -> ObservedFleet {
        let kernels = world.computers.compactMap { $0.serving?.kernel }
        var observation = FleetObservation(nodes: [], roster: kernels.first?.roster)
        for kernel in kernels {
            var buffer = ByteBuffer()
            kernel.overview(detail: .health).encode(into: &buffer)
            do { observation.nodes.append(try NodeOverview(wholePiece: buffer)) } catch {
                world.fail(.client, "the overview of \(kernel.name) can't be read: \(error)")
            }
        }
        return ObservedFleet(observation)
    }
}
