import Foundation
import Testing

/// Tests of the archiver that need a file system of their own.
extension SmallDiskTests {
    @Test func `an archive on a full disk can be pruned, and the archiver then resumes`() async throws {
        let program = Binaries.path("flotilla-archiver").path(percentEncoded: false)
        try await ArchiverStage.with(1) { stage in
            let directory = stage.cluster.directory.appending(path: "small")
            try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            let disk = try await SmallDisk(mebibytes: 13, at: directory)
            defer { disk.remove() }
            let database = directory.appending(path: "archive.db").path(percentEncoded: false)
            func command(_ words: String...) -> [String] {
                disk.launcher + [program] + words + ["--database", database]
            }
            try await stage.write(mebibytes: 1)
            let archiver = try stage.programs.start(
                "/usr/bin/env",
                command("run", "--endpoints", stage.cluster.endpointList, "--interval", "1", "--keep", "100"))
            func change(until what: String, _ holds: () -> Bool) async throws {
                _ = try await eventually(what) { () -> Bool? in
                    _ = try await stage.flotilla("put", "k", "v")
                    return holds() ? true : nil
                }
            }
            // The disk has space for two snapshots. A reader may briefly occupy some of that space, so ignore earlier
            // "full" errors.
            try await change(until: "the archive is full after its second snapshot") {
                archiver.printed.split(separator: "archived a snapshot").dropFirst(2).joined().contains("is full")
            }
            // Simulate another program that uses up the remaining disk space.
            try disk.fill()
            // Count the snapshots before pruning, because the archiver may store its only further snapshot before
            // `prune` exits.
            let before = archiver.printed.ranges(of: "archived a snapshot").count
            let pruned = try await EndToEndTests.run("/usr/bin/env", command("prune", "--keep", "1"))
            #expect(pruned.status == 0 && !pruned.output.hasPrefix("removed 0"), "\(pruned.output)\(pruned.error)")
            try disk.makeRoom()
            try await change(until: "it goes on") { archiver.printed.ranges(of: "archived a snapshot").count > before }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            for words in [command("verify"), command("prune", "--keep", "1"), command("remove", "--cluster", "kv")] {
                // Fill the disk before each command, to check that the previous command has left the reserve file in
                // place.
                try disk.fill()
                let ran = try await EndToEndTests.run("/usr/bin/env", words)
                #expect(ran.status == 0, "\(words): \(ran.error)")
            }
        }
    }

    /// One deleted cluster has a snapshot and segments. The other has only log entries in memory.
    ///
    /// A node keeps the files of deleted members only while a fifth of its disk is free, so the test gives the node its
    /// own file system.
    @Test func `a deleted cluster is restored with all its data from the discarded files`() async throws {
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
                let listed = try await EndToEndTests.run("flotilla-archiver", ["discarded", data])
                let lines = listed.output.split(separator: "\n").filter {
                    $0.contains("\tkv@n1\t") || $0.contains("\tsmall@n1\t")
                }
                return lines.count == 2 ? lines.compactMap { $0.split(separator: "\t").last.map(String.init) } : nil
            }
            var restoredClusters: [String] = []
            for place in places {
                let cluster = try #require(
                    try await EndToEndTests.run("flotilla-archiver", ["discarded", data]).output.split(separator: "\n")
                        .first { $0.hasSuffix(place) }?.split(separator: "\t")[1].split(separator: "@").first)
                let restored = try await EndToEndTests.run(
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
