import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests that backups stay up to date, or are reported as outdated, when nodes fail or clusters share a name.
@Suite(.serialized, .realProcesses) struct ArchiveFreshnessTests {
    @Test func `a hanging node does not block the snapshots of any cluster`() async throws {
        try await ArchiverStage.with(3) { stage in
            let started = try await stage.flotilla("cluster", "start", "c", "--count", "8", "--members", "n1,n2,n3")
            #expect(started.status == 0, "\(started.error)")
            _ = try stage.startArchiver()
            let sources = try await eventually("all clusters are archived") { () -> [String]? in
                let sources = try await stage.list().compactMap { $0["source"] as? String }
                return Set(sources.map { $0.dropLast(3) }).count == 9 ? sources : nil
            }
            let busiest = ["n1", "n2", "n3"].max { a, b in
                sources.count { $0.hasSuffix(a) } < sources.count { $0.hasSuffix(b) }
            }
            let hanging = try #require(busiest)
            try await stage.cluster[hanging].stopped()
            let healthy = zip(stage.cluster.nodes, stage.cluster.endpoints).first { $0.0.name != busiest }
            let endpoint = try #require(healthy).1.description
            var written: [String: Int] = [:]
            for name in Set(sources.map { String($0.dropLast(3)) }) {
                let put = try await flotilla("put", "k", "v", "--cluster", name, "--timeout", "20", endpoints: endpoint)
                written[name] = try put.index
            }
            _ = try await eventually("each cluster has a new snapshot") { () -> Bool? in
                let snapshots = try await stage.list()
                return written.allSatisfy { name, index in
                    snapshots.contains { $0["cluster"] as? String == name && $0["index"] as? Int ?? 0 >= index }
                } ? true : nil
            }
        }
    }

    @Test func `a cluster whose members are stopped is not reported as missing`() async throws {
        try await ArchiverStage.with(1) { stage in
            #expect(try await stage.flotilla("server", "stop", "kv@n1").status == 0)
            #expect(try await stage.flotilla("cluster", "start", "other", "--members", "n1").status == 0)
            let archiver = try stage.startArchiver(["--clusters", "kv,other,none"])
            _ = try await eventually("the survey") { archiver.printed.contains("cluster none is named") ? true : nil }
            #expect(!archiver.printed.contains("cluster kv is named"))
        }
    }

    @Test func `a restore to a point in time succeeds only if the archive covers that time`() async throws {
        try await ArchiverStage.with(1) { stage in
            let index = try await stage.flotilla("put", "balance", "old").index
            let quiet = Date.now.addingTimeInterval(0.001).text
            let archiver = try stage.startArchiver()
            _ = try await eventually("the archive covers the quiet time") { () -> Bool? in
                try await stage.list().contains { $0["coversUntil"] as? String ?? "" >= quiet } ? true : nil
            }
            archiver.signal(SIGKILL)
            try await archiver.ended()
            #expect(try await stage.flotilla("put", "balance", "new").status == 0)
            let options = ["--from", "kv", "--cluster", "back", "--members", "n1", "--to-time"]
            let refused = try await stage.restore(options + [Date.now.text])
            #expect(refused.status == 1 && refused.error.contains("the archive covers kv until"), "\(refused.error)")
            let restored = try await stage.restore(options + [quiet])
            let snapshot = try #require(try await stage.list().last)
            #expect(snapshot["index"] as? Int ?? 0 >= index)
            let end = "through entry \(snapshot["index"] ?? "") of kv, written at \(snapshot["time"] ?? "")\n"
            #expect(restored.output.hasSuffix(end), "\(restored.output)\(restored.error)")
            #expect(restored.output.ranges(of: "through entry").count == 1, "\(restored.output)")
            #expect(try await stage.flotilla("get", "balance", "--cluster", "back").output == "old\n")
        }
    }

    @Test func `a cluster that reuses a deleted name is archived immediately, and both can be restored`() async throws {
        try await ArchiverStage.with(1) { stage in
            func identities(_ count: Int) async throws -> [String] {
                try await eventually("\(count) clusters are archived") { () -> [String]? in
                    let snapshots = try await stage.list().sorted { $0["id"] as? Int ?? 0 < $1["id"] as? Int ?? 0 }
                    return snapshots.count == count ? snapshots.compactMap { $0["clusterID"] as? String } : nil
                }
            }
            #expect(try await stage.flotilla("put", "k", "first").status == 0)
            _ = try stage.startArchiver("--interval", "3600")
            _ = try await identities(1)
            #expect(try await stage.flotilla("cluster", "delete", "kv").status == 0)
            #expect(try await stage.flotilla("cluster", "start", "kv", "--members", "n1").status == 0)
            let index = try await stage.flotilla("put", "k", "second").index
            let both = try await identities(2)
            _ = try await eventually("the second has its value") { () -> Bool? in
                try await stage.list().contains {
                    $0["clusterID"] as? String == both[1] && $0["reachesIndex"] as? Int ?? 0 >= index
                } ? true : nil
            }
            for (id, value) in zip(both, ["first", "second"]) {
                let restored = try await stage.restore(
                    "--from", "kv", "--id", id, "--to-index", "latest", "--cluster", value, "--members", "n1")
                #expect(restored.status == 0, "\(restored.error)")
                #expect(try await stage.flotilla("get", "k", "--cluster", value).output == value + "\n")
            }
        }
    }

    @Test func `two clusters with the same name on different nodes are both archived`() async throws {
        try await ArchiverStage.with(1) { stage in
            try await ArchiverStage.with(1) { other in
                let endpoints = "\(stage.cluster.endpointList),\(other.cluster.endpointList)"
                let index = try await other.write(1...5)
                _ = try stage.startArchiver("--endpoints", endpoints)
                _ = try await eventually("both are archived") { () -> Bool? in
                    let snapshots = try await stage.list()
                    let isWhole = snapshots.contains { $0["index"] as? Int ?? 0 >= index }
                    return isWhole && Set(snapshots.map { $0["clusterID"] as? String }).count == 2 ? true : nil
                }
            }
        }
    }
}
