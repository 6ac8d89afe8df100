import FlotillaWire
import Foundation
import TestSupport
import Testing

/// The archiver with real nodes.
@Suite(.serialized, .realProcesses) struct ArchiverTests {
    @Test(.certificates) func `a running cluster is archived and restored under another name`() async throws {
        try await ArchiverStage.with(3) { stage in
            let archiver = try stage.startArchiver()
            let index = try await stage.write(1...2_000)
            try await stage.reaches(index)
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0, "\(verified.output)")
            let restored = try await stage.restore(
                "--from", "kv", "--to-index", "latest", "--cluster", "back", "--members", "n1,n2,n3")
            #expect(restored.status == 0, "\(restored.error)")
            let (old, new) = (try await stage.flotilla("list"), try await stage.flotilla("list", "--cluster", "back"))
            #expect(old.output == new.output && old.output.split(separator: "\n").count == 2_001)
            let members = try await stage.flotilla("member", "list", "--cluster", "back").output
            #expect(members.components(separatedBy: "\tvoter\t").count == 4, "\(members)")
            #expect(try await stage.flotilla("put", "more", "1", "--cluster", "back").status == 0)
            #expect(try await stage.flotilla("get", "more").status == 1, "they are two clusters")
            let again = try await stage.restore("--snapshot", "1", "--cluster", "back", "--members", "n1")
            #expect(again.status == 1 && again.error.contains("a cluster named back"), "\(again.error)")
            #expect(try await stage.flotilla("get", "more", "--cluster", "back").output == "1\n", "it is left alone")
            // The restored cluster must survive a restart of all nodes, like any other cluster.
            for node in stage.cluster.nodes { node.signal(SIGKILL) }
            for node in stage.cluster.nodes { try await node.ended() }
            for name in ["n1", "n2", "n3"] { try stage.cluster.begin(name) }
            for node in stage.cluster.nodes { try await node.ready() }
            #expect(try await stage.flotilla("get", "key77", "--cluster", "back").output.hasPrefix("value 77 "))
        }
    }

    @Test func `fencing tokens keep increasing after a restore from an older backup`() async throws {
        try await ArchiverStage.with(1) { stage in
            func token(of cluster: String) async throws -> UInt64 {
                let result = try await flotilla(
                    "lock", "a", "--cluster", cluster, "--timeout", "20", "--", "sh", "-c", "echo $FLOTILLA_LOCK_TOKEN",
                    endpoints: stage.cluster.endpointList)
                return try #require(UInt64(result.output.dropLast()), "\(result.error)")
            }
            #expect(
                try await stage.flotilla("cluster", "start", "locks", "--machine", "locks", "--members", "n1").status
                    == 0)
            _ = try await token(of: "locks")
            let archiver = try stage.startArchiver()
            _ = try await eventually("a snapshot of the locks is there") { () -> Bool? in
                try await stage.list().contains { $0["cluster"] as? String == "locks" } ? true : nil
            }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            var last: UInt64 = 0
            for _ in 0..<5 { last = try await token(of: "locks") }
            let restored = try await stage.restore(
                "--from", "locks", "--to-index", "latest", "--cluster", "back", "--members", "n1")
            #expect(restored.status == 0, "\(restored.error)")
            let (first, second) = (try await token(of: "back"), try await token(of: "back"))
            #expect(last < first && first < second)
        }
    }

    @Test func `a cluster is restored to a given log index or point in time`() async throws {
        try await ArchiverStage.with(1) { stage in
            let archiver = try stage.startArchiver("--interval", "3600")
            _ = try await eventually("a snapshot is there") { () -> Bool? in try await stage.list().isEmpty ? nil : true
            }
            let first = try await stage.write(1...50)
            try await stage.reaches(first)
            let moment = Date.now
            let last = try await stage.write(51...100)
            try await stage.reaches(last)
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            #expect(try await stage.list().count == 1, "all of it comes from the log")
            for (cluster, flags) in [
                ("entry", ["--to-index", "\(first)"]),
                (
                    "moment",
                    [
                        "--to-time",
                        moment.formatted(
                            .iso8601.year().month().day().time(includingFractionalSeconds: true).timeZone(
                                separator: .omitted)),
                    ]
                ),
            ] {
                let restored = try await run(
                    "flotilla-archiver",
                    [
                        "restore", "--database", stage.database, "--endpoints", stage.cluster.endpointList, "--from",
                        "kv",
                        "--cluster", cluster, "--members", "n1",
                    ] + flags)
                #expect(restored.status == 0, "\(restored.error)")
                let keys = try await stage.flotilla("list", "--cluster", cluster).output.split(separator: "\n")
                #expect(keys.count == 51 && keys.last == "last\t50")
            }
            let beyond = try await stage.restore(
                "--from", "kv", "--to-index", "\(last + 1_000)", "--cluster", "x", "--members", "n1")
            #expect(beyond.status == 1 && beyond.error.contains("not in the archive"), "\(beyond.error)")
            #expect(try await stage.flotilla("get", "a", "--cluster", "x").error.contains("unknown_cluster"))
        }
    }

    /// The member takes snapshots automatically, after every 64 KiB of entries.
    @Test func `the archiver ignores the automatic snapshots of a busy cluster`() async throws {
        try await ArchiverStage.with(1, flags: ["--snapshot-interval-bytes", "65536"]) { stage in
            let archiver = try stage.startArchiver("--interval", "3600", "--keep", "2")
            let first = try await eventually("a snapshot is there") { try await stage.list().first?["id"] as? Int }
            try await stage.reaches(try await stage.write(1...5_000))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            #expect(try await stage.list().map { $0["id"] as? Int } == [first])
            #expect(archiver.printed.ranges(of: "archived a snapshot").count == 1)
        }
    }

    @Test func `a restarted archiver reads the log before its own snapshot request compacts it`() async throws {
        try await ArchiverStage.with(1, flags: ["--log-tail-entries", "10"]) { stage in
            var archiver = try stage.startArchiver("--interval", "3600")
            try await stage.reaches(try await stage.write(1...5))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let index = try await stage.write(6...20_000)
            archiver = try stage.startArchiver("--interval", "3600")
            _ = try await eventually("a new snapshot is there") { try await stage.list().count == 2 ? true : nil }
            try await stage.reaches(index)
        }
    }

    @Test func `a restarted archiver archives all missed entries that a node still has`() async throws {
        try await ArchiverStage.with(1, flags: ["--snapshot-interval-bytes", "65536"]) { stage in
            var archiver = try stage.startArchiver("--interval", "3600")
            try await stage.reaches(try await stage.write(1...500))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            // While the archiver is down, the node takes snapshots but does not compact its log yet.
            let index = try await stage.write(501...2_500)
            archiver = try stage.startArchiver("--interval", "3600")
            try await stage.reaches(index)
            // The archiver requests its snapshot only after it has read the log.
            _ = try await eventually("a new snapshot is there") { try await stage.list().count >= 2 ? true : nil }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0 && !verified.output.contains("note"), "\(verified.output)")
        }
    }

    @Test func `an archiver that was down for too long logs the gap and continues after it`() async throws {
        let flags = ["--snapshot-interval-bytes", "65536", "--log-tail-entries", "10"]
        try await ArchiverStage.with(1, flags: flags) { stage in
            var archiver = try stage.startArchiver("--interval", "3600")
            let before = try await stage.write(1...50)
            try await stage.reaches(before)
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let missed = try await stage.write(51...3_000)
            // The automatic snapshots are written in the background, and without one the log has no gap.
            try await stage.cluster.must("snapshot kv")
            // Restart the node, which would otherwise retain its log for the archiver for two more minutes.
            try await stage.cluster["n1"].killed()
            try await stage.cluster.restart("n1")
            archiver = try stage.startArchiver("--interval", "3600")
            _ = try await eventually("it has seen the gap") {
                archiver.printed.contains("are in no log any more") ? true : nil
            }
            // Write too little to trigger a snapshot, so that these entries can reach the archive only through the log.
            let index = try await stage.write(1...10)
            _ = try await eventually("the log goes on") { () -> Bool? in
                try await stage.list().last?["reachesIndex"] as? Int ?? 0 >= index ? true : nil
            }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0 && verified.output.contains("note: entries after"), "\(verified.output)")
            let refused = try await stage.restore(
                "--from", "kv", "--to-index", "\((before + missed) / 2)", "--cluster", "x", "--members", "n1")
            #expect(refused.status == 1 && refused.error.contains("are not in the archive"), "\(refused.error)")
        }
    }

    @Test func `killing the archiver at any moment leaves the archive intact`() async throws {
        try await ArchiverStage.with(1) { stage in
            try await stage.write(mebibytes: 6)
            let flags = ["--level", "1", "--keep", "3"]
            let began = ContinuousClock.now
            let first = try stage.startArchiver(flags)
            _ = try await eventually("a snapshot is archived") {
                first.printed.contains("archived a snapshot") ? true : nil
            }
            let span = ContinuousClock.now - began
            first.signal(SIGKILL)
            try await first.ended()
            for round in 1...50 {
                // Change the cluster, so that each archiver process has a full snapshot to archive.
                #expect(try await stage.flotilla("put", "round", "\(round)").status == 0)
                let archiver = try stage.startArchiver(flags)
                // Sleep for a random time, so that the kill can hit any phase from process start until the snapshot is
                // stored.
                try await Task.sleep(for: span * Double.random(in: 0...1.2))
                archiver.signal(SIGKILL)
                try await archiver.ended()
                let verified = try await stage.archiver("verify")
                #expect(verified.status == 0, "round \(round): \(verified.output)\(verified.error)")
            }
            #if os(Linux)
                // Without `O_TMPFILE`, a temporary file has a name for a moment, in which a kill leaves it behind.
                let files = try FileManager.default.contentsOfDirectory(
                    atPath: stage.cluster.directory.path(percentEncoded: false))
                #expect(!files.contains { $0.hasPrefix(".flotilla") }, "nothing is left beside the archive")
            #endif
            let index = try await stage.write(1...10)
            let archiver = try stage.startArchiver(flags)
            try await stage.reaches(index)
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0, "\(verified.output)")
        }
    }

    @Test func `an archive whose creation was killed is completed by the next archiver`() async throws {
        try await ArchiverStage.with(1) { stage in
            for round in 0..<20 {
                let database = stage.cluster.directory.appending(path: "new-\(round).db").path(percentEncoded: false)
                let arguments = ["run", "--endpoints", stage.cluster.endpointList, "--database", database]
                let killed = try stage.programs.start("flotilla-archiver", arguments)
                // Kill the archiver at a random point between before the file exists and after the archive is
                // initialized.
                try await Task.sleep(for: .milliseconds(Int.random(in: 0...60)))
                killed.signal(SIGKILL)
                try await killed.ended()
                let next = try stage.programs.start("flotilla-archiver", arguments)
                _ = try await eventually("it is ready") { next.printed.contains("ready archiver") ? true : nil }
                next.signal(SIGKILL)
                try await next.ended()
            }
        }
    }

    @Test func `two archivers can share one archive without corruption or gaps`() async throws {
        try await ArchiverStage.with(1) { stage in
            let archivers = [try stage.startArchiver(), try stage.startArchiver()]
            var index = 0
            for round in 0..<5 { index = try await stage.write((round * 300 + 1)...(round * 300 + 300)) }
            try await stage.reaches(index)
            // Kill one archiver. The other archiver must continue the log without a gap.
            archivers[0].signal(SIGKILL)
            try await archivers[0].ended()
            index = try await stage.write(2_000...2_100)
            try await stage.reaches(index)
            archivers[1].signal(SIGTERM)
            #expect(try await archivers[1].ended() == 0)
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0 && !verified.output.contains("note"), "\(verified.output)")
            let oldest = try #require(try await stage.list().first?["id"] as? Int)
            let restored = try await stage.restore(
                "--snapshot", "\(oldest)", "--to-index", "\(index)", "--cluster", "back", "--members", "n1")
            #expect(restored.status == 0, "\(restored.error)")
            let (old, new) = (try await stage.flotilla("list"), try await stage.flotilla("list", "--cluster", "back"))
            #expect(old.output == new.output)
        }
    }

    @Test func `flipped bits in the archive are detected and never restored`() async throws {
        try await ArchiverStage.with(1) { stage in
            // Write first, because the archiver may otherwise end with only a snapshot of the empty cluster.
            let index = try await stage.write(1...3_000)
            let archiver = try stage.startArchiver()
            try await stage.reaches(index)
            try await stage.reaches(try await stage.write(3_001...3_300))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let newest = try #require(try await stage.list().last?["id"] as? Int)
            let exported = stage.cluster.directory.appending(path: "exported").path(percentEncoded: false)
            #expect(try await stage.archiver("export", "--snapshot", "\(newest)", "--to", exported).status == 0)
            let right = try Data(contentsOf: URL(filePath: exported))
            let whole = try Data(contentsOf: URL(filePath: stage.database))
            var corrupted: String?
            // Try at least 30 bits, and go on until one of them was in the newest snapshot.
            for round in 0..<1_000 where round < 30 || corrupted == nil {
                var bytes = whole
                let place = Int.random(in: 0..<bytes.count)
                bytes[place] ^= 1 << UInt8.random(in: 0..<8)
                let copy = stage.cluster.directory.appending(path: "copy-\(round).db").path(percentEncoded: false)
                try bytes.write(to: URL(filePath: copy))
                let verified = try await run("flotilla-archiver", ["verify", "--database", copy])
                let target = stage.cluster.directory.appending(path: "exported-\(round)").path(percentEncoded: false)
                let again = try await run(
                    "flotilla-archiver", ["export", "--database", copy, "--snapshot", "\(newest)", "--to", target])
                if again.status == 0 {
                    #expect(try Data(contentsOf: URL(filePath: target)) == right, "bit \(place)")
                }
                guard verified.status != 0 else {
                    // Verification passed, so the flipped bit must be in free space or in data that SQLite does not
                    // use.
                    #expect(again.status == 0, "bit \(place) of \(whole.count)")
                    continue
                }
                if verified.output.contains("snapshot \(newest) of kv") { corrupted = copy }
            }
            let copy = try #require(corrupted, "one in the snapshot itself")
            let refused = try await run(
                "flotilla-archiver",
                [
                    "restore", "--database", copy, "--endpoints", stage.cluster.endpointList, "--snapshot", "\(newest)",
                    "--cluster", "bad", "--members", "n1",
                ])
            #expect(refused.status == 1 && refused.error.contains("snapshot \(newest) of kv"), "\(refused.error)")
            let none = try await stage.flotilla("get", "a", "--cluster", "bad")
            #expect(none.error.contains("unknown_cluster"), "no node has heard of it")
        }
    }

    @Test func `the example Python script reads the same snapshot as export`() async throws {
        try await ArchiverStage.with(1) { stage in
            let archiver = try stage.startArchiver()
            try await stage.reaches(try await stage.write(1...500))
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let exported = stage.cluster.directory.appending(path: "exported").path(percentEncoded: false)
            #expect(try await stage.archiver("export", "--snapshot", "1", "--to", exported).status == 0)
            let script = Binaries.repository.appending(path: "Examples/archive/read_snapshot.py")
            let read = stage.cluster.directory.appending(path: "read").path(percentEncoded: false)
            let arguments = [script.path(percentEncoded: false), stage.database, "1", read]
            let ran = try await run("/usr/bin/env", ["python3"] + arguments)
            #expect(ran.status == 0, "\(ran.error)")
            #expect(try Data(contentsOf: URL(filePath: read)) == Data(contentsOf: URL(filePath: exported)))
        }
    }
}
