import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which a node has so many members that their metadata, which every write-ahead log file repeats,
/// exceeds the file size.
extension World {
    /// The maximum number of clusters that the scenario starts.
    private static var clustersMax: Int { 260 }

    /// Starts clusters with long names and settings on one node, until the member metadata that every write-ahead log
    /// file repeats exceeds the configured file size. The node must keep working, survive restarts, and be able to
    /// delete the clusters.
    func tryLongBookkeeping(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let home = nodes[0]
        var clusters: [ClusterID] = []
        repeat {
            var request = startRequest(&random, settings: String(repeating: "s", count: 1_000), on: [home])
            // A valid name stays valid when a number and some letters are appended.
            request.name = try! ClusterName("\(request.name)-\(clusters.count)-" + String(repeating: "x", count: 200))
            guard start(request, by: scenarioClient, at: home) else { return false }
            clusters.append(request.cluster)
        } while clusters.count < Self.clustersMax && !repeatsMoreThanAFile(home)
        if repeatsMoreThanAFile(home) { report.count("logs that repeat more than a file") }
        for _ in 0..<random.number(1...3) {
            turnOff(home, &random)
            turnOn(home, &random)
            guard serve([home]), takesCommands(random.pick(clusters), from: scenarioClient) else { return false }
            for _ in 0..<min(clusters.count - 1, random.number(0...40)) {
                let cluster = clusters.remove(at: random.number(0...clusters.count - 1))
                guard end(cluster, scenarioClient), isGone(cluster) else { return false }
            }
        }
        return clusters.allSatisfy { end($0, scenarioClient) && isGone($0) }
    }

    /// Returns whether one of a node's write-ahead log files is more than twice the configured size. The repeated
    /// member metadata takes at most half of a file, so such a file shows that the metadata exceeds the configured
    /// size.
    private func repeatsMoreThanAFile(_ host: Int) -> Bool {
        let disk = computers[host].disk
        return disk.names(in: "/data/wal").contains { name in
            name.hasSuffix(".wal") && disk.contents("/data/wal/\(name)")?.count ?? 0 > 2 * plan.options.walFileBytes
        }
    }
}
