import Foundation
import Testing

/// A test fixture with running nodes, a cluster named `kv`, and helpers that run the archiver against them.
struct ArchiverStage {
    let cluster: LocalCluster
    let programs: ProgramProcess.Group
    var database: String { Self.database(of: cluster) }

    /// Returns the path of the archive file in the nodes' test directory.
    static func database(of cluster: LocalCluster) -> String {
        cluster.directory.appending(path: "archive.db").path(percentEncoded: false)
    }

    /// Starts `count` nodes and a cluster `kv` with a member on each node, and runs `body`.
    static func with(
        _ count: Int, flags: [String] = [], smallDisks: [Int] = [], _ body: (ArchiverStage) async throws -> Void
    ) async throws {
        try await LocalCluster.with(count, flags: flags, smallDisks: smallDisks) { cluster in
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                let stage = ArchiverStage(cluster: cluster, programs: programs)
                let members = (1...count).map { "n\($0)" }.joined(separator: ",")
                let started = try await stage.flotilla("cluster", "start", "kv", "--members", members)
                #expect(started.status == 0, "\(started.error)")
                try await body(stage)
            }
        }
    }

    func flotilla(_ arguments: String...) async throws -> ToolResult {
        try await EndToEndTests.flotilla(arguments + ["--timeout", "20"], endpoints: cluster.endpointList)
    }

    func archiver(_ arguments: String...) async throws -> ToolResult {
        try await run("flotilla-archiver", arguments + ["--database", database])
    }

    func restore(_ arguments: String...) async throws -> ToolResult { try await restore(arguments) }

    func restore(_ arguments: [String]) async throws -> ToolResult {
        try await run(
            "flotilla-archiver",
            ["restore", "--database", database, "--endpoints", cluster.endpointList] + arguments)
    }

    func startArchiver(_ flags: String...) throws -> ProgramProcess { try startArchiver(flags) }

    func startArchiver(_ flags: [String]) throws -> ProgramProcess {
        let defaults = [["--endpoints", cluster.endpointList], ["--database", database], ["--interval", "1"]]
        return try programs.start(
            "flotilla-archiver", ["run"] + defaults.filter { !flags.contains($0[0]) }.joined() + flags)
    }

    /// Scrapes the archiver that listens on `port`, and returns its metrics by name, without the prefix
    /// `flotilla_archiver_`.
    static func metrics(at port: UInt16) async throws -> [String: Double] {
        let page = FleetCertificates.page(on: port)
        let text = try await run("/usr/bin/curl", ["-sS", "-m", "60", "\(page.scheme)://\(page.address)/metrics"])
            .output
        let samples = text.matches(of: /\nflotilla_archiver_(\w+) (\S+)/)
        return samples.reduce(into: [:]) { $0[String($1.1)] = Double($1.2) }
    }

    /// Waits until a metric of the archiver at a port fulfils a condition.
    func wait(forMetric name: String, at port: UInt16, _ holds: (Double) -> Bool) async throws {
        _ = try await eventually("\(name) has the value") {
            try await Self.metrics(at: port)[name].flatMap { holds($0) ? true : nil }
        }
    }

    /// Returns the JSON rows of `flotilla-archiver list`, or an empty array if the command fails.
    func list() async throws -> [[String: Any]] {
        let listed = try await archiver("list", "--output", "json")
        guard listed.status == 0 else { return [] }
        return try JSONSerialization.jsonObject(with: Data(listed.output.utf8)) as? [[String: Any]] ?? []
    }

    /// Writes one key for each number in `range`, then a key `last`, and returns the log index of that final put.
    func write(_ range: ClosedRange<Int>) async throws -> Int {
        let file = cluster.directory.appending(path: "keys-\(range.lowerBound).tsv")
        let lines = range.map { "key\($0)\tvalue \($0) \(String(repeating: "x", count: 200))\n" }
        try lines.joined().write(to: file, atomically: true, encoding: .utf8)
        let imported = try await flotilla("import", file.path(percentEncoded: false))
        #expect(imported.status == 0, "\(imported.error)")
        return try await flotilla("put", "last", "\(range.upperBound)").index
    }

    /// Writes `count` MiB of values that compress poorly.
    func write(mebibytes count: Int) async throws {
        let noise = Data((0..<(3 << 18)).map { _ in UInt8.random(in: 0...255) }).base64EncodedData()
        var lines = Data()
        for key in 0..<(count * 512) {
            // The random bytes repeat only after about 1 MB, which is beyond zlib's window.
            let start = noise.startIndex + key % 500 * 2_048
            lines += Data("noise\(key)\t".utf8) + noise[start..<(start + 2_048)] + Data("\n".utf8)
        }
        let file = cluster.directory.appending(path: "noise.tsv")
        try lines.write(to: file)
        let imported = try await flotilla("import", file.path(percentEncoded: false))
        #expect(imported.status == 0, "\(imported.error)")
    }

    /// Waits until a restore from every archived snapshot can reach the entry at `index`.
    func reaches(_ index: Int) async throws {
        _ = try await eventually("the archive reaches entry \(index)") { () -> Bool? in
            let snapshots = try await list()
            guard !snapshots.isEmpty else { return nil }
            return snapshots.allSatisfy { ($0["reachesIndex"] as? Int ?? 0) >= index } ? true : nil
        }
    }
}

extension ToolResult {
    /// The index of the entry that `flotilla put` has printed.
    var index: Int {
        get throws {
            try #require(Int(output.split(separator: "=").last?.trimmingCharacters(in: .newlines) ?? ""), "\(error)")
        }
    }
}

extension Date {
    /// The date in the format that `--to-time` accepts and that `list` prints.
    var text: String { formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true)) }
}
