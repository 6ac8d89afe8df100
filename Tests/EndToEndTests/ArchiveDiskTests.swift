import Foundation
import TestSupport
import Testing

/// Archives and restores on disks that are full or read-only.
@Suite(.serialized, .realProcesses) struct ArchiveDiskTests {
    private let program = Binaries.path("flotilla-archiver").path(percentEncoded: false)

    @Test(.enabled(if: SmallDisk.isPossible))
    func `an archive on a full disk can be pruned, and the archiver then resumes`() async throws {
        try await ArchiverStage.with(1) { stage in
            let directory = stage.cluster.directory.appending(path: "small")
            try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            let disk = try await SmallDisk(mebibytes: 13, at: directory)
            defer { disk.remove() }
            func command(_ words: String...) -> [String] {
                disk.launcher + [program] + words + ["--database", directory.appending(path: "archive.db").path()]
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
            let pruned = try await run("/usr/bin/env", command("prune", "--keep", "1"))
            #expect(pruned.status == 0 && !pruned.output.hasPrefix("removed 0"), "\(pruned.output)\(pruned.error)")
            try disk.makeRoom()
            try await change(until: "it goes on") { archiver.printed.ranges(of: "archived a snapshot").count > before }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            for words in [command("verify"), command("prune", "--keep", "1"), command("remove", "--cluster", "kv")] {
                // Fill the disk before each command, to check that the previous command has left the reserve file in
                // place.
                try disk.fill()
                let ran = try await run("/usr/bin/env", words)
                #expect(ran.status == 0, "\(words): \(ran.error)")
            }
        }
    }

    @Test func `an archive in a read-only directory can be verified, listed and restored`() async throws {
        try await ArchiverStage.with(1) { stage in
            let archiver = try stage.startArchiver()
            try await stage.reaches(try await stage.write(1...5))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let shelf = stage.cluster.directory.appending(path: "a shelf?").path(percentEncoded: false)
            try FileManager.default.createDirectory(atPath: shelf, withIntermediateDirectories: true)
            try FileManager.default.copyItem(atPath: stage.database, toPath: shelf + "/archive.db")
            #expect(chmod(shelf + "/archive.db", 0o444) == 0 && chmod(shelf, 0o555) == 0)
            defer { chmod(shelf, 0o755) }
            // Root can write to a read-only directory, so drop that capability when the test runs as root.
            let reader = geteuid() == 0 ? ["setpriv", "--bounding-set=-dac_override", program] : [program]
            let restore = [
                "--endpoints", stage.cluster.endpointList, "--from", "kv", "--cluster", "back", "--members", "n1",
            ]
            for words in [["verify"], ["list"], ["restore"] + restore] {
                let ran = try await run("/usr/bin/env", reader + words + ["--database", shelf + "/archive.db"])
                #expect(ran.status == 0, "\(ran.error)")
            }
            #expect(try FileManager.default.contentsOfDirectory(atPath: shelf) == ["archive.db"])
        }
    }
}
