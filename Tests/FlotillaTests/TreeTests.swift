import Flotilla
import TestSupport
import Testing

/// Tests the public API for a tree's reads, writes and transactions against a real node.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct TreeTests {
    @Test func `a tree supports past reads, conditional puts, child listings and recursive deletes`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            let first = try await tree.put("/a/x/oak", json: 1, lifetime: .seconds(900))
            let seen = try await tree.get("/a/x/oak")
            try await tree.update("/a/x/oak") { "\(try ($0?.json(Int.self) ?? 0) + 1)" }
            #expect(try await tree.get("/a/x/oak")?.lifetime == .seconds(900))
            #expect(try await tree.get("/a/x/oak", at: first)?.string == "1")
            for failing in [.absent, .version(1), .unchanged(seen), .value("1")] as [TreeCondition] {
                #expect(try await !tree.put("/a/x/oak", "3", if: failing))
            }
            #expect(try await tree.put("/a/x/oak", "3", if: .value("2")))
            for path in ["/a/x", "/a/x-1/oak", "/a-b"] as [TreePath] {
                #expect(try await tree.put(path, "", if: .absent))
            }
            #expect(try await tree.children(of: "/a") == ["/a/x", "/a/x-1"])
            #expect(try await [tree.exists("/a"), tree.exists("/b")] == [true, false])
            #expect(
                try await [tree.count("/a/**"), tree.count("/a/*/oak"), tree.count("/**", at: first)] == [3, 2, 1])
            #expect(try await tree.delete("/a/x", withChildren: true).count == 2)
            #expect(await failure { try await tree.delete("/\("")", withChildren: true) }?.code == .invalidArgument)
            #expect(
                await failure { try await tree.put("/b", "", lifetime: .whileExists("/none")) }?.fate == .notApplied)
            try await tree.compact(to: first + 1)
            #expect(await failure { _ = try await tree.get("/a", at: first) }?.code == .compacted)
        }
    }

    @Test func `a multi-page listing reads one revision, and a large delete runs in batches`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            func fill(_ part: Int, _ count: Int) async throws {
                try await tree.transaction { tx in for number in 0..<count { try tx.put("/\(part)/\(number)", "") } }
            }
            for part in 0..<3 { try await fill(part, 4_000) }
            #expect(await failure { try await fill(3, 4_001) }?.message.contains("Tree.Limits.operations") == true)
            var count = 0
            for try await _ in tree.list("/**") {
                count += 1
                guard count == 1 else { continue }
                #expect(try await tree.deleteAll("/*/1*").count == 3_333)
                #expect(try await tree.deleteAll("/**").steps == 3)
            }
            #expect(try await [count, tree.count("/**")] == [12_000, 0])
        }
    }

    @Test func `a transaction is retried after a phantom read or a compaction, and sees its own writes`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            var attempts = 0
            let seen = try await tree.transaction { tx in
                attempts += 1
                try tx.put("/count", json: try await tx.list("/seats/*").count)
                if attempts == 1 { try await tree.put("/seats/a", "") }
                if attempts == 2 { try await tree.compact(to: tree.put("/other", "")) }
                try tx.delete("/seats/a")
                try tx.put("/seats/b", "")
                return try await tx.list("/seats/*").map(\.path)
            }
            #expect(attempts == 3 && seen == ["/seats/b"])
            await #expect(throws: TooLate.self) {
                try await tree.transaction { tx in
                    try tx.put("/count", "aborted")
                    throw TooLate(description: "")
                }
            }
            #expect(try await tree.get("/count")?.string == "1")
        }
    }

    @Test func `a transaction and a listing fail with deleted if their tree is deleted and recreated`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            try await tree.put("/a", "old")
            var listing = tree.list("/a/**").makeAsyncIterator()
            #expect(try await listing.next()?.string == "old")
            let error = await failure {
                try await tree.transaction { tx in
                    try tx.put("/a", "from \(try await tx.get("/a")?.string ?? "")")
                    try await client.deleteCluster("tree")
                    try await client.create("tree", of: Tree.self).put("/a", "new")
                }
            }
            #expect(error?.code == .deleted)
            #expect(await failure { _ = try await listing.next() }?.code == .deleted)
            #expect(try await tree.get("/a")?.string == "new")
        }
    }

    @Test func `a lease is renewed while its work runs, and its loss cancels the work`() async throws {
        try await withNode("tree") { node, client in
            let tree = try client.tree("tree")
            try await tree.withLease(.seconds(2)) { lease in
                try await tree.put("/leased", "", lifetime: .lease(lease))
                try await tree.put("/clock", "", lifetime: .seconds(3))
                try await eventually("more than the lease has passed") { try await !tree.exists("/clock") }
                #expect(try await tree.exists("/leased"))
            }
            #expect(try await !tree.exists("/leased"))
            await #expect(throws: LeaseLost.self) {
                try await tree.withLease(.seconds(2)) { _ in
                    try await node.stop()
                    try await Task.sleep(for: .seconds(3_600))
                }
            }
        }
    }
}
