import Foundation

/// Samples each node's disk and memory use over time, and checks them against bounds derived from the live data of its
/// clusters.
@MainActor final class SoakUsage {
    /// The resource use of one node at one moment. All sizes are in bytes.
    struct Sample {
        let node: String
        let at: Duration
        /// The size of the live data in the node's clusters.
        let live: Int
        /// The size of the node's data directory, excluding `discarded`.
        let disk: Int
        /// The node's resident memory; zero while its process is down.
        let memory: Int
    }

    private static let interval = Duration.seconds(3)
    private static let rowsMax = 12

    private let nodes: [SoakNode]
    private let liveBytes: () -> Int
    private let began = ContinuousClock.now
    private(set) var samples: [Sample] = []

    /// Creates a sampler for `nodes`.
    ///
    /// - Parameter liveBytes: returns the size of the live data, all of which is replicated on every node.
    init(of nodes: [SoakNode], liveBytes: @escaping () -> Int) {
        self.nodes = nodes
        self.liveBytes = liveBytes
    }

    /// Checks a node's disk use against the bound in `docs/reference/limits.md` for two busy clusters, and its memory
    /// against 2 GiB. The `servers` subdirectory is checked separately against its share of the bound's fixed part.
    private func checkBound(of node: SoakNode, _ sample: Sample) throws {
        let servers = Self.size(of: node.dataDirectory.appending(path: "servers"))
        for (what, bytes, fixedMiB) in [("data directory", sample.disk, 2_560), ("servers", servers, 768)] {
            let bound = (fixedMiB + 2 * 2) << 20 + 3 * sample.live
            guard bytes > bound else { continue }
            throw SoakFailure(
                "the \(what) of \(node.name) has \(bytes) bytes, and the bound is \(bound)", about: node.name)
        }
        guard sample.memory > 2 << 30 else { return }
        throw SoakFailure("\(node.name) takes \(sample.memory) bytes of memory", about: node.name)
    }

    /// Samples each node and checks its bounds, unless the last sample is less than `interval` old.
    func sampleIfDue() throws {
        let at = ContinuousClock.now - began
        guard samples.last.map({ at - $0.at >= Self.interval }) ?? true else { return }
        let live = liveBytes()
        samples += nodes.map {
            Sample(
                node: $0.name, at: at, live: live, disk: Self.size(of: $0.dataDirectory), memory: Self.memory(of: $0))
        }
        for (node, sample) in zip(nodes, samples.suffix(nodes.count)) { try checkBound(of: node, sample) }
    }

    /// The resident memory of the process that has the node's data directory among its arguments.
    static func memory(of node: SoakNode) -> Int {
        func read(_ process: String, _ file: String) -> String {
            (try? String(contentsOfFile: "/proc/\(process)/\(file)", encoding: .utf8)) ?? ""
        }
        let argument = "--data-dir\0\(node.dataDirectory.path(percentEncoded: false))\0"
        let processes = ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).filter {
            Int($0) != nil
        }
        guard let process = processes.first(where: { read($0, "cmdline").contains(argument) }) else { return 0 }
        return (read(process, "status").firstMatch(of: /VmRSS:\s*(\d+) kB/).flatMap { Int($0.1) } ?? 0) * 1_024
    }

    private static func size(of directory: URL) -> Int {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path(percentEncoded: false))) ?? []
        return names.filter { $0 != "discarded" }.reduce(0) { sum, name in
            let path = directory.appending(path: name)
            // Skip files that the running node has deleted since the listing.
            guard let file = try? FileManager.default.attributesOfItem(atPath: path.path(percentEncoded: false)) else {
                return sum
            }
            return sum
                + (file[.type] as? FileAttributeType == .typeDirectory ? size(of: path) : file[.size] as? Int ?? 0)
        }
    }

    /// The lines of a table that shows the peak values for each period of the run.
    var table: [String] {
        guard let end = samples.last?.at else { return [] }
        let step = max(Self.interval, end / Self.rowsMax + .milliseconds(1))
        func cell(_ text: String) -> String { String(repeating: " ", count: max(1, 14 - text.count)) + text }
        func peak(_ samples: [Sample], _ value: (Sample) -> Int) -> String {
            cell(String(format: "%.1f", Double(samples.map(value).max() ?? 0) / 1_048_576))
        }
        let titles = ["until s", "live MiB"] + nodes.flatMap { ["\($0.name) disk MiB", "\($0.name) RSS MiB"] }
        let parts = Dictionary(grouping: samples) { Int($0.at / step) }.sorted { $0.key < $1.key }.map(\.value)
        return [titles.map(cell).joined()]
            + parts.map { part in
                let own = nodes.map { node in part.filter { $0.node == node.name } }
                return cell("\(part.last?.at.components.seconds ?? 0)") + peak(part, \.live)
                    + own.map { peak($0, \.disk) + peak($0, \.memory) }.joined()
            }
    }
}
