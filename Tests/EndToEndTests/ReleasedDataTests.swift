import Flotilla
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests that the current nodes and archiver work with the data directories and archives of earlier releases.
@Suite(.serialized, .realProcesses) struct ReleasedDataTests {
    static let releases = ["cce3636", "4a5ec97", "0712b7e", "710bbee", "b712b1e", "6784949"]

    private func with(
        _ release: String, _ body: (ArchiverStage, ReleasedFleet.Contents) async throws -> Void
    ) async throws {
        try await ReleasedFleet.with(release) { fleet in
            try await LocalCluster.with(3, flags: fleet.contents.args, prepare: fleet.move) { cluster in
                try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                    try await body(ArchiverStage(cluster: cluster, programs: programs), fleet.contents)
                }
            }
        }
    }

    /// Returns all keys and values of a key-value cluster.
    private func pairs(_ stage: ArchiverStage, _ cluster: String) async throws -> [String: String] {
        let listed = try await stage.flotilla("list", "--cluster", cluster)
        #expect(listed.status == 0, "\(listed.error)")
        var pairs: [String: String] = [:]
        for line in listed.output.split(separator: "\n") {
            let parts = line.split(separator: "\t", omittingEmptySubsequences: false)
            try #require(parts.count == 2)
            #expect(pairs.updateValue(String(parts[1]), forKey: String(parts[0])) == nil)
        }
        return pairs
    }

    /// Checks that the named key-value, counter and queue clusters have the expected contents.
    private func expect(
        _ contents: ReleasedFleet.Contents, _ stage: ArchiverStage, kv: String = "kv", hits: String = "hits",
        jobs: String = "jobs"
    ) async throws {
        // Compare outside `#expect`, so that a failure does not print thousands of values.
        let isRight = try await pairs(stage, kv) == contents.kv
        #expect(isRight, "the keys and values of \(kv)")
        #expect(try await stage.flotilla("counter", "get", "--cluster", hits).output == "\(contents.hits)\n")
        let queue = try await stage.flotilla("queue", "status", "--cluster", jobs)
        #expect(queue.output.hasPrefix("ready\t\(contents.jobs)\nheld\t0\n"), "\(queue.output)\(queue.error)")
    }

    /// Checks that a tree has the expected keys at its newest revision and at two earlier revisions.
    private func expectTree(_ name: String, _ contents: ReleasedFleet.Contents, _ client: FlotillaClient) async throws {
        for (revision, wanted) in zip([nil, 100, 200] as [Int64?], try #require(contents.tree)) {
            var found: [[String: String]] = []
            for try await item in try client.tree(name).list("/**", at: revision) {
                var fields = [
                    "key": Data(item.key.bytes).base64EncodedString(),
                    "value": Data(item.value.readableBytesView).base64EncodedString(), "version": "\(item.version)",
                    "create_revision": "\(item.createRevision)", "mod_revision": "\(item.revision)",
                ]
                if case .lease(let lease) = item.lifetime { fields["lease"] = "\(lease.id)" }
                found.append(fields)
            }
            #expect(found == wanted, "\(name) at \(revision?.description ?? "its newest revision")")
        }
    }

    @Test(arguments: releases.drop { $0 != "0712b7e" })
    func `an earlier release's tree and locks work, also after a restore`(release: String) async throws {
        try await with(release) { stage, contents in
            for name in ["etcd", "locks"] {
                let restored = try await stage.restore(
                    "--from", name, "--to-index", "latest", "--cluster", "\(name)-back", "--members", "n1,n2,n3")
                #expect(restored.status == 0, "\(restored.error)")
            }
            let client = try await stage.cluster.client()
            for suffix in ["", "-back"] {
                try await expectTree("etcd\(suffix)", contents, client)
                #expect(try await client.tree("etcd\(suffix)").put("/new", "value") == 287)
                let token = try await client.locks("locks\(suffix)").withLock("new") { $0.rawValue }
                #expect(token > contents.token ?? .max)
            }
            await client.shutdown()
        }
    }

    @Test(arguments: releases)
    func `doctor finds no problems in an earlier release's data directories`(release: String) async throws {
        try await ReleasedFleet.with(release) { fleet in
            for directory in fleet.nodes {
                let said = try await run("flotilla", ["doctor", directory.path(percentEncoded: false)])
                #expect(said.status == 0 && said.output.contains(" 0 problems"), "\(said.output)\(said.error)")
            }
        }
    }

    @Test(arguments: releases)
    func `nodes serve an earlier release's data and accept new writes`(release: String) async throws {
        try await with(release) { stage, contents in
            try await expect(contents, stage)
            var next = contents
            next.kv["key/new"] = "value"
            #expect(try await stage.flotilla("put", "key/new", "value").status == 0)
            let replaced = try #require(contents.kv.keys.min())
            next.kv[replaced] = "other"
            #expect(try await stage.flotilla("put", replaced, "other").status == 0)
            let sum = try await stage.flotilla("counter", "add", "5", "--cluster", "hits")
            next.hits = sum.output.trimmingCharacters(in: .newlines)
            #expect(Int(next.hits) == Int(contents.hits).map { $0 + 5 })
            let taken = try await stage.flotilla("queue", "consume", "--count", "3", "--settle", "--cluster", "jobs")
            #expect(taken.output.split(separator: "\n").count == 3, "\(taken.error)")
            next.jobs -= 3
            try await expect(next, stage)
            try await stage.cluster.killAndRestartAll()
            try await expect(next, stage)
        }
    }

    @Test(arguments: releases)
    func `an earlier release's archive is verified, restored and extended`(release: String) async throws {
        try await with(release) { stage, contents in
            let verified = try await stage.archiver("verify")
            #expect(verified.status == 0, "\(verified.output)\(verified.error)")
            for name in ["kv", "hits", "jobs"] {
                let restored = try await stage.restore(
                    "--from", name, "--to-index", "latest", "--cluster", "\(name)-back", "--members", "n1,n2,n3")
                #expect(restored.status == 0, "\(restored.error)")
            }
            try await expect(contents, stage, kv: "kv-back", hits: "hits-back", jobs: "jobs-back")
            let archiver = try stage.startArchiver()
            let index = try await stage.write(1...100)
            _ = try await eventually("the archive has what is new") { () -> Bool? in
                let snapshots = try await stage.list().filter { $0["cluster"] as? String == "kv" }
                return snapshots.contains { ($0["reachesIndex"] as? Int ?? 0) >= index } ? true : nil
            }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let again = try await stage.archiver("verify")
            #expect(again.status == 0, "\(again.output)\(again.error)")
        }
    }
}
