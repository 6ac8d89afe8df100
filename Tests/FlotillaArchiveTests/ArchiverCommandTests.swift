import FlotillaCommandLine
import FlotillaWire
import Foundation
import GRDB
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime, .serialized) struct ArchiverCommandTests {
    private func run(
        _ arguments: [String], _ environment: [String: String] = [:]
    ) async -> (status: Int32, output: String, errors: String) {
        let written = Mutex<(output: [UInt8], errors: [UInt8])>(([], []))
        let context = ControlContext(
            output: ControlOutput { bytes in written.withLock { $0.output += bytes } },
            errors: ControlOutput { bytes in written.withLock { $0.errors += bytes } }, environment: environment)
        let status = await ArchiverCommandLine.run(arguments, in: context)
        return written.withLock {
            (status, String(decoding: $0.output, as: UTF8.self), String(decoding: $0.errors, as: UTF8.self))
        }
    }

    @Test func `an archive is listed, verified, exported and pruned`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.add(20)
        try shelf.addLog(21...29)
        let list = await run(["list", "--database", shelf.path])
        #expect(list.status == 0 && list.output.contains("2\tkv\tkv\tindex 20\tterm 3\t1970-01-01T00:00:20.000Z"))
        #expect(list.output.contains("reaches index 29"))
        let json = await run(["list", "--output", "json"], ["FLOTILLA_DATABASE": shelf.path])
        let views = try #require(try JSONSerialization.jsonObject(with: Data(json.output.utf8)) as? [[String: Any]])
        #expect(views.count == 2 && views[1]["cluster"] as? String == "kv" && views[1]["index"] as? Int == 20)
        let verified = await run(["verify", "--database", shelf.path])
        #expect(
            verified.status == 0 && verified.output.contains("2 snapshots and 1 stretches of logs verified, 0 problems")
        )
        let file = shelf.directory.appending(path: "exported").path(percentEncoded: false)
        let exported = await run(["export", "--database", shelf.path, "--snapshot", "1", "--to", file])
        #expect(exported.status == 0, "\(exported.errors)")
        let (bytes, entries) = try Shelf.stream(try Shelf.metadata(10))
        #expect(
            try Data(contentsOf: URL(filePath: file)) == Data(bytes.readableBytesView) + Data(entries.readableBytesView)
        )
        let again = await run(["export", "--database", shelf.path, "--snapshot", "1", "--to", file])
        #expect(again.status == 1 && again.errors.contains("already exists"))
        let pruned = await run(["prune", "--database", shelf.path, "--keep", "1"])
        #expect(pruned.output == "removed 1 snapshots and 0 stretches of logs\n")
        let gone = await run(["export", "--database", shelf.path, "--snapshot", "1", "--to", file + "2"])
        #expect(gone.status == 1 && gone.errors.contains("no snapshot 1"))
    }

    @Test func `an archiver with an unusable certificate directory exits without becoming ready`() async throws {
        let shelf = try Shelf()
        let ran = await run(["run", "--database", shelf.path + "2", "--certs-dir", shelf.path + "-none"])
        #expect(ran.status == 1 && ran.output.isEmpty && ran.errors.contains("ca.crt is missing"), "\(ran)")
    }

    @Test func `verify reports a corrupted snapshot and export rejects it`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try await shelf.database.pool.write {
            try $0.execute(sql: "UPDATE snapshotChunk SET checksum = 1 WHERE number = 2")
        }
        let verified = await run(["verify", "--database", shelf.path])
        #expect(verified.status == 1 && verified.output.contains("snapshot 1 of kv through entry 10: piece 2"))
        let file = shelf.directory.appending(path: "exported").path(percentEncoded: false)
        let exported = await run(["export", "--database", shelf.path, "--snapshot", "1", "--to", file])
        #expect(exported.status == 1 && !FileManager.default.fileExists(atPath: file))
        #expect(!FileManager.default.fileExists(atPath: file + ".tmp"))
    }

    @Test(arguments: [
        ["list"], ["run"], ["run", "--database", "x.db", "--interval", "0"],
        ["run", "--database", "x.db", "--level", "10"], ["run", "--database", "x.db", "--endpoints", "nowhere"],
        ["run", "--database", "x.db", "--clusters", "a@b"], ["run", "--database", "x.db", "--listen", "x"],
        ["prune", "--database", "x.db"], ["prune", "--database", "x.db", "--keep", "-1"], ["nonsense"],
        ["run", "--database", ""],
        ["run", "--database", "x.db", "--clusters", " , "],
        ["run", "--database", "x.db", "--copy-command", " "],
        [
            "restore", "--database", "x.db", "--from", "c", "--to-time", "2026-02-30T00:00:00Z", "--cluster", "d",
            "--members", "n1",
        ],
        ["run", "--database", "x.db", "--interval", "5", "--check-interval", "5"],
        ["restore", "--database", "x.db", "--all", "--from", "c"],
        ["restore", "--database", "x.db", "--all", "--to-index", "5"],
        ["restore", "--database", "x.db", "--all", "--clusters", ","],
        ["restore", "--database", "x.db", "--all", "--copies", "x"],
        ["restore", "--database", "x.db", "--from", "c", "--cluster", "d", "--delete-first"],
        ["restore", "--database", "x.db", "--from", "c", "--members", "n1"],
        ["restore", "--database", "x.db", "--cluster", "c", "--members", "n1"],
        ["restore", "--database", "x.db", "--snapshot", "1", "--cluster", "c", "--members", "n1,n1"],
        ["restore", "--database", "x.db", "--from", "c", "--cluster", "c/d", "--members", "n1"],
        ["restore", "--database", "x.db", "--from", "c", "--to-index", "0", "--cluster", "d", "--members", "n1"],
        ["restore", "--database", "x.db", "--from", "c", "--to-time", "noon", "--cluster", "d", "--members", "n1"],
        [
            "restore", "--database", "x.db", "--from", "c", "--to-time", "2026-01-01T00:00:00Z", "--to-index", "3",
            "--cluster", "d", "--members", "n1",
        ],
    ])
    func `invalid arguments exit with status 2`(arguments: [String]) async {
        let ran = await run(arguments)
        #expect(ran.status == 2 && !ran.errors.isEmpty, "\(ran)")
    }

    @Test func `list, verify and prune do not create a missing archive`() async throws {
        let shelf = try Shelf()
        let missing = shelf.directory.appending(path: "missing.db").path(percentEncoded: false)
        for command in [["list"], ["verify"], ["prune", "--keep", "1"]] {
            let ran = await run(command + ["--database", missing])
            #expect(ran.status == 1 && ran.errors.contains("there is no archive"))
        }
        #expect(!FileManager.default.fileExists(atPath: missing))
    }

    @Test func `a restore exits with status 4 if no node is reachable`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        let ran = await run([
            "restore", "--database", shelf.path, "--snapshot", "1", "--cluster", "c", "--members", "n1", "--endpoints",
            "127.0.0.1:1",
        ])
        #expect(ran.status == 4, "\(ran)")
    }

    @Test func `only a restore with --snapshot omits later entries, and prints a note`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...110)
        let restore = ["restore", "--database", shelf.path, "--from", "kv", "--cluster", "c", "--members", "n1"]
        let nowhere = ["FLOTILLA_ENDPOINTS": "127.0.0.1:1"]
        async let latest = run(restore, nowhere)
        #expect(
            await run(restore + ["--snapshot", "1"], nowhere).errors.hasPrefix(
                "note: 100 later entries of kv are left out"))
        #expect(await !latest.errors.contains("note:"))
    }

    @Test(arguments: [false, true])
    func `list shows a deletion that is recorded or is in the log`(isRecorded: Bool) async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        #expect(await !run(["list", "--database", shelf.path]).output.contains("deleted"))
        if isRecorded {
            try shelf.database.noteDeletion(of: ["\(Shelf.cluster)"], at: 11_000_000_000)
        } else {
            try shelf.addLog(Shelf.entries([(11, .endOfLife, ByteBuffer())]))
        }
        #expect(
            await run(["list", "--database", shelf.path]).output.hasSuffix("\tdeleted at 1970-01-01T00:00:11.000Z\n"))
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .latest)
        #expect(try plan.notes(shelf.database) == ["kv was deleted at 1970-01-01T00:00:11.000Z"])
    }

    @Test func `remove deletes one cluster's backups and keeps another cluster with the same name`() async throws {
        let shelf = try Shelf()
        let other = ClusterID(high: 8, low: 8)
        try shelf.add(10)
        try shelf.addLog(11...20)
        try shelf.cover(20, until: 30)
        try shelf.add(5, of: other)
        let list = await run(["list", "--database", shelf.path])
        #expect(list.output.contains("\tcovers until 1970-01-01T00:00:30.000Z\tid \(Shelf.cluster)\n"))
        let remove = ["remove", "--database", shelf.path, "--cluster", "kv"]
        let ambiguous = await run(remove)
        #expect(ambiguous.status == 2 && ambiguous.errors.contains("choose one with --id"))
        let removed = await run(remove + ["--id", "\(Shelf.cluster)"])
        #expect(removed.output == "removed 1 snapshots and 1 stretches of logs of kv (\(Shelf.cluster))\n")
        #expect(try shelf.database.snapshots().map(\.clusterID) == ["\(other)"] && shelf.logs().isEmpty)
        #expect(try shelf.database.coverage(of: "\(Shelf.cluster)") == nil)
    }

    @Test func `verify fails for a cluster that is not in the archive`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        let verified = await run(["verify", "--database", shelf.path, "--cluster", "vk"])
        #expect(verified.status == 1 && verified.errors.contains("no snapshot of vk"))
    }
}
