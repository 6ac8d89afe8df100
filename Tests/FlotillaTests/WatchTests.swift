import Flotilla
import Logging
import ServiceLifecycle
import TestSupport
import Testing

/// Tests watches, projections, triggers and `answers(to:)` against a real node.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct WatchTests {
    @Test func `a watch delivers existing items, then each change, and fails if its tree is deleted`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            try await tree.put("/a/oak", "1")
            var changes = try await tree.watch("/*/oak", startingWithItems: true).makeAsyncIterator()
            try await tree.put("/a/elm", "")
            try await tree.put("/a/oak", "2", lifetime: .whileExists("/a/elm"))
            try await tree.delete("/a/elm")
            #expect(try await changes.next()?.new?.string == "1")
            #expect(try await changes.next()?.old?.string == "1")
            #expect(try await changes.next()?.cause == .ownerGone)
            try await tree.compact(to: 4)
            #expect(await failure { _ = try await tree.watch("/**", after: 3) }?.code == .compacted)
            try await client.deleteCluster("tree")
            #expect([.deleted, .unknownCluster].contains(await failure { _ = try await changes.next() }?.code))
        }
    }

    @Test func `a projection applies changes, lists undecodable values, and reloads after a compaction`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            try await tree.put("/n/a", json: 1)
            var changes = try await tree.watch("/quiet").makeAsyncIterator()
            try await tree.withProjection(of: "/n/*", as: Int.self) { numbers in
                #expect(numbers["/n/a"] == 1)
                try await tree.put("/n/a", "text")
                try await numbers.wait(forRevision: tree.put("/elsewhere", ""))
                #expect(numbers.values.isEmpty && numbers.unreadable["/n/a"] is DecodingError)
                try await tree.raiseRevision(to: 100)
                try await numbers.wait(forRevision: tree.put("/n/b", json: 2))
                #expect(numbers.values == ["/n/b": 2])
                #expect(
                    await failure { try await numbers.wait(forRevision: 999, timeout: .milliseconds(10)) }?.code
                        == .timeout)
            }
            #expect(await failure { _ = try await changes.next() }?.code == .compacted)
        }
    }

    @Test func `a projection reports its changes, and merges them for a slow reader`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            try await tree.put("/a", json: 1)
            let ended = try await tree.withProjection(of: "/*", as: Int.self) { numbers in
                var changes = numbers.changes.makeAsyncIterator()
                #expect(await changes.next()?.map { [$0.old, $0.new] } == [[nil, 1]])
                for path in ["/a", "/b"] as [TreePath] { try await tree.put(path, json: 2) }
                try await tree.delete("/b")
                try await numbers.wait(forRevision: tree.put("/a", json: 3))
                #expect(await changes.next()?.map { [$0.old, $0.new] } == [[1, 3]])
                try await tree.delete("/a")
                #expect(await changes.next()?.map(\.path) == ["/a"])
                return numbers
            }
            #expect(await ended.changes.first { _ in true } == nil)
        }
    }

    @Test func `an idle projection's age stays low while the leader responds, and grows after it stops`() async throws {
        try await withNode("tree") { node, client in
            try await client.tree("tree").withProjection(of: "/*", as: Int.self) { numbers in
                let start = ContinuousClock.now
                try await eventually("a confirmation") { .now - numbers.age > start + .seconds(1) }
                try await node.stop()
                let stop = ContinuousClock.now
                try await eventually("it has aged") { numbers.age > .seconds(1) }
                #expect(.now - numbers.age < stop)
            }
        }
    }

    @Test func `a trigger's next run receives the change on which the previous run failed`() async throws {
        try await withNode("tree") { _, client in
            let (tree, notes, lease) = (try client.tree("tree"), Notes(), Tree.Lease(id: 1))
            for command in [.grant(lease, seconds: 60), .claimTrigger("t", lease, on: "/**"), .revoke(lease)]
                as [Tree.Command]
            {
                try await tree.process(command)
            }
            try await tree.transaction { tx in for name in ["a", "b", "c"] { try tx.put("/\(name)", "") } }
            for failing in ["/b", "/c"] as [TreePath] {
                await #expect(throws: TooLate.self) {
                    try await tree.trigger(named: "t", on: "/**") { change in
                        notes.add("\(change.path)")
                        if change.path == failing { throw TooLate(description: "") }
                    }
                }
            }
            #expect(notes.all == ["/a", "/b", "/b", "/c"])
            try await tree.raiseRevision(to: 100)
            #expect(await failure { try await tree.trigger(named: "t", on: "/**") { _ in } }?.code == .compacted)
            #expect(try await tree.deleteTrigger(named: "t"))
        }
    }

    @Test func `the answers sequence yields a new result only when the query's result changes`() async throws {
        try await withNode("counter") { _, client in
            let counter = try client.counter("counter")
            var answers = counter.answers(to: Nothing()).makeAsyncIterator()
            #expect(try await answers.next() == 0)
            let next = Task { [answers] in
                var answers = answers
                return try await answers.next()
            }
            for amount in [0, 0, 5] { try await counter.add(amount) }
            #expect(try await next.value == 5)
        }
    }

    private struct Loop: Service {
        let body: @Sendable () async throws -> Void
        func run() async throws { try await body() }
    }

    @Test func `watches finish at a graceful shutdown, and throw when their task is cancelled`() async throws {
        try await withNode("tree") { _, client in
            let (tree, notes) = (try client.tree("tree"), Notes())
            let loops = [
                Loop { for try await _ in try await tree.watch("/**") { notes.add("watch") } },
                Loop { for try await _ in tree.answers(to: .revision) { notes.add("answers") } },
                Loop { try await tree.trigger(named: "t", on: "/**") { _ in notes.add("trigger") } },
            ]
            let group = ServiceGroup(
                services: loops, logger: Logger(label: "services", factory: { _ in SwiftLogNoOpLogHandler() }))
            async let running: Void = group.run()
            let alone = Task { for try await _ in try await tree.watch("/**") { notes.add("alone") } }
            try await eventually("all have begun") { try await tree.put("/a", "") > 0 && Set(notes.all).count == 4 }
            await group.triggerGracefulShutdown()
            try await running
            alone.cancel()
            await #expect(throws: CancellationError.self) { try await alone.value }
        }
    }

    @Test func `commands succeed even with more query watchers than the limit of operations in flight`() async throws {
        try await withNode("counter") { node, _ in
            var configuration = ClientConfiguration()
            configuration.openCommands = 4
            let client = try await FlotillaClient.connect(
                to: [NodeAddress(node.endpoint)], configuration: configuration)
            let (counter, notes) = (try client.counter("counter"), Notes())
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<100 {
                    group.addTask {
                        for try await value in counter.answers(to: Nothing()).prefix(3) { notes.add("\(value)") }
                    }
                }
                for round in 1...2 {
                    try await eventually("all have an answer") { notes.all.count == 100 * round }
                    try await counter.add(1, timeout: .seconds(4))
                }
                try await group.waitForAll()
            }
            #expect(notes.all.count { $0 == "2" } == 100)
            await client.shutdown()
        }
    }
}
