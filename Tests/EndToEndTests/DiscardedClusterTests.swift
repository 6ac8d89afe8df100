import Foundation
import TestSupport
import Testing

/// Tests restoring deleted clusters from the files that the nodes keep.
@Suite(.realProcesses) struct DiscardedClusterTests {
    /// One deleted cluster has a snapshot and segments. The other has only log entries in memory.
    ///
    /// A node keeps the files of deleted members only while a fifth of its disk is free, so the test gives the node its
    /// own file system.
    @Test(.enabled(if: SmallDisk.isPossible, "no file system can be mounted here"))
    func `a deleted cluster is restored with all its data from the discarded files`() async throws {
        try await ArchiverStage.with(
            1,
            flags: [
                "--command-max-bytes", "65536", "--wal-max-size-bytes", "1048576", "--snapshot-interval-bytes", "65536",
                "--log-tail-entries", "1",
            ], smallDisks: [128]
        ) { stage in
            _ = try await stage.write(1...6_000)
            #expect(try await stage.flotilla("cluster", "start", "small", "--members", "n1").status == 0)
            for key in ["a", "b"] {
                #expect(try await stage.flotilla("put", key, "value of \(key)", "--cluster", "small").status == 0)
            }
            let large = try await stage.flotilla("list").output
            for cluster in ["kv", "small"] {
                let deleted = try await stage.flotilla("cluster", "delete", cluster)
                #expect(deleted.status == 0, "\(deleted.error)")
            }
            let data = stage.cluster.smallDisks[0].path("")
            let places = try await eventually("both are kept") { () -> [String]? in
                let listed = try await run("flotilla-archiver", ["discarded", data])
                let lines = listed.output.split(separator: "\n").filter {
                    $0.contains("\tkv@n1\t") || $0.contains("\tsmall@n1\t")
                }
                return lines.count == 2 ? lines.compactMap { $0.split(separator: "\t").last.map(String.init) } : nil
            }
            var restoredClusters: [String] = []
            for place in places {
                let cluster = try #require(
                    try await run("flotilla-archiver", ["discarded", data]).output.split(separator: "\n")
                        .first { $0.hasSuffix(place) }?.split(separator: "\t")[1].split(separator: "@").first)
                let restored = try await run(
                    "flotilla-archiver",
                    [
                        "restore", "--discarded", place, "--endpoints", stage.cluster.endpointList, "--cluster",
                        String(cluster), "--members", "n1",
                    ])
                #expect(restored.status == 0, "\(restored.error)")
                restoredClusters.append(String(cluster))
            }
            #expect(restoredClusters == ["kv", "small"], "the last deleted is listed last")
            #expect(try await stage.flotilla("list").output == large)
            #expect(try await stage.flotilla("list", "--cluster", "small").output == "a\tvalue of a\nb\tvalue of b\n")
        }
    }
}
