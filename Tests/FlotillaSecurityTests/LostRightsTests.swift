import Flotilla
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(2)), .realTime) struct LostRightsTests {
    @Test func `all calls and running loops fail with forbidden when a client loses its permissions`() async throws {
        let stage = try CertificateStage()
        try stage.write("node/n1")
        try stage.put("client/app admin *\n", "access")
        let node = try await SecureNode.start("n1", stage, access: "\(stage.path)/access")
        let certificate = try stage.certificate(of: "client/app")
        let client = try await node.client(certificate)
        let tree = try await client.create("tree", of: Tree.self)
        let locks = try await client.create("locks", of: Locks.self)
        let queue = try await client.create("queue", of: Queue.self)
        try await tree.put("/a", "1")
        try await queue.enqueue("job")
        let (begun, begins) = AsyncStream.makeStream(of: Void.self)
        @Sendable func work() async throws {
            begins.yield()
            try await Task.sleep(for: .seconds(600))
        }
        let loops: [@Sendable () async throws -> Void] = [
            { for try await _ in try await tree.watch("/**", startingWithItems: true) { begins.yield() } },
            { for try await _ in tree.answers(to: .revision) { begins.yield() } },
            { for try await _ in queue.jobs() { begins.yield() } },
            { try await tree.withProjection(of: "/**", as: Int.self) { _ in try await work() } },
            { try await tree.withLease(.seconds(20)) { _ in try await work() } },
            { try await locks.withLock("lock") { _ in try await work() } },
            { try await locks.lead("boss") { _ in try await work() } },
        ]
        var tasks = loops.map { loop in Task { try await loop() } }
        for await _ in begun.prefix(loops.count) {}
        tasks.append(Task { try await tree.trigger(named: "t", on: "/**") { _ in } })
        tasks.append(Task { try await locks.withLock("lock") { _ in } })
        try stage.put("client/ops admin *\n", "access")
        let calls: [() async throws -> Void] = [
            { try await tree.put("/a", "2") }, { _ = try await tree.get("/a", consistency: .local) },
            { _ = try await tree.members() },
            { _ = try await client.create("other", of: Tree.self) }, { _ = try await client.clusters() },
            { _ = try await node.client(certificate) },
        ]
        let ends: [() async throws -> Void] = tasks.map { task in
            { try await withTaskCancellationHandler(operation: { try await task.value }, onCancel: task.cancel) }
        }
        for (number, call) in (ends + calls).enumerated() {
            let error = await #expect(throws: (any Error).self) { try await call() }
            let cause = (error as? LockLost)?.cause ?? (error as? LeaseLost)?.cause ?? error as? FlotillaError
            #expect(cause?.code == .forbidden, "call \(number): \(String(describing: error))")
        }
        await client.shutdown()
        try await node.stop()
    }
}
