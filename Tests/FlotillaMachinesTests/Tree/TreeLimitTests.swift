import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaMachines

/// Tests the limits and history retention that version 1 of the tree adds. Version 0 must keep its released behaviour.
struct TreeLimitTests {
    private static let value = String(repeating: "v", count: 1_000)

    private func fill(_ runner: TreeRunner, with value: String = value) throws {
        #expect(try (0..<10_000).contains { try runner.put("/\($0)", value).reason == .full })
    }

    @Test func `a full tree accepts puts after its limit is increased, also after a restart`() throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 50_000))
        try fill(runner)
        #expect(throws: WireError.self) { try runner.change(Tree.LimitChanges(maxBytes: 100_000)) }
        runner.upgrade()
        let revision = runner.tree.revision
        try runner.change(Tree.LimitChanges(maxBytes: 100_000))
        try runner.restart()
        #expect(try runner.put("/more", Self.value).reason == nil && runner.tree.revision == revision + 1)
        let keys = try runner.keys()
        try runner.change(Tree.LimitChanges(maxBytes: 1))
        #expect(try runner.put("/a").reason == .full && runner.keys() == keys)
        #expect(throws: WireError.self) { try Tree.LimitChanges(historyBytes: -1) }
    }

    @Test func `only a new tree with the default retention period gets a default history size limit`() throws {
        #expect(TreeRunner(version: 1).tree.settings.historyBytes == 256 << 20)
        #expect(TreeRunner(Tree.Settings(historySeconds: 86_400), version: 1).tree.settings.historyBytes == 0)
        let used = TreeRunner()
        try used.put("/a")
        used.upgrade()
        #expect(used.tree.settings.historyBytes == 0)
    }

    @Test(arguments: [0, 3_600]) func `history stays within the history-bytes limit`(seconds: Int) throws {
        let runner = TreeRunner(Tree.Settings(historySeconds: seconds), version: 1)
        for _ in 0..<200 { try runner.put("/a", Self.value) }
        try runner.change(Tree.LimitChanges(historyBytes: 20_000))
        try runner.pass(seconds: 8)
        #expect((18_000...20_000).contains(runner.tree.records.historyBytes))
    }

    @Test(arguments: [0, 1] as [MachineVersion]) func `only version 1 keeps some history past its age`(
        version: MachineVersion
    ) throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 800_000, historySeconds: 10), version: version)
        for _ in 0..<200 { try runner.put("/a", Self.value) }
        try runner.pass(seconds: 30)
        try runner.restart()
        #expect((version == 0 ? 0...0 : 95_000...100_000).contains(runner.tree.droppableBytes))
    }

    @Test(arguments: [0, 1] as [MachineVersion]) func `only version 1 keeps history for a lagging trigger`(
        version: MachineVersion
    ) throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 800_000, historySeconds: 10), version: version)
        try runner.send(.grant(Tree.Lease(id: 1), seconds: 2))
        try runner.send(.claimTrigger("t", Tree.Lease(id: 1), on: "/*"))
        for _ in 0..<200 { try runner.put("/a", Self.value) }
        try runner.pass(seconds: 30)
        #expect(runner.tree.records.events.count == (version == 0 ? 1 : 200))
        for _ in 0..<400 { try runner.put("/a", Self.value) }
        try runner.pass(seconds: 8)
        #expect(runner.tree.history.kept > 2, "size still does")
    }

    @Test func `a longer retention period also applies to existing history`() throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 800_000, historySeconds: 10), version: 1)
        for _ in 0..<200 { try runner.put("/a", Self.value) }
        try runner.change(Tree.LimitChanges(historySeconds: 60))
        try runner.pass(seconds: 55)
        #expect(runner.tree.records.events.count == 200)
        try runner.pass(seconds: 20)
        #expect(runner.tree.records.events.count < 100)
    }

    @Test(arguments: [0, 1] as [MachineVersion]) func `in version 1 a delete keeps a full tree's history`(
        version: MachineVersion
    ) throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 200_000), version: version)
        try fill(runner)
        try runner.pass(seconds: 8)
        try fill(runner, with: Self.value + Self.value)
        try runner.pass(seconds: 8)
        #expect(try (0..<100).contains { try runner.put("/more/\($0)", Self.value).reason == .full })
        let revision = runner.tree.revision
        try runner.run(.remove(.key("/0")))
        try runner.pass(seconds: 20)
        #expect(
            try runner.ask(.page(Tree.Read(.all, at: revision))).outcome.reason == (version == 0 ? .compacted : nil))
        #expect(try runner.put("/0").reason == nil)
    }

    @Test(arguments: [0, 1] as [MachineVersion]) func `in version 1 an emptied tree accepts puts`(
        version: MachineVersion
    ) throws {
        let runner = TreeRunner(Tree.Settings(maxBytes: 200_000, historySeconds: 0), version: version)
        for number in 0..<1_300 {
            try runner.put("/\(number)")
            try runner.send(.compact(runner.tree.revision))
            try runner.pass(seconds: 1)
        }
        try runner.run(.remove(.all))
        try runner.send(.compact(runner.tree.revision))
        try runner.pass(seconds: 10)
        try runner.restart()
        #expect(try (0..<5).count { _ in try runner.put("/x").reason == nil } == (version == 0 ? 1 : 5))
    }

    @Test func `deleting all keys needs no more memory than the tree's earlier estimate`() throws {
        let runner = TreeRunner(version: 1)
        for number in 0..<100 { try runner.put("/\(number)") }
        let before = try #require(runner.tree.estimatedMemoryBytes)
        try runner.run(.remove(.all))
        #expect(runner.tree.byteCount == before)
    }

    @Test func `mayGrow is true for a put in any branch of a transaction`() {
        let inner = Tree.Operation.transaction(Tree.Transaction(then: [], else: [.put("/a", "")]))
        #expect(Tree().mayGrow(.perform(.transaction(Tree.Transaction(then: [inner])))))
        #expect(!Tree().mayGrow(.perform(.transaction(Tree.Transaction(then: [.remove(.all)])))))
        #expect(!Tree().mayGrow(.keepAlive([Tree.Lease(id: 1)])))
    }
}
