import Dispatch
import Flotilla
import TestSupport
import Testing

/// Tests that closures passed to the lock, lease and projection calls run on the caller's actor.
@Suite(.serialized, .timeLimit(.minutes(1)), .realTime) struct CallerActorTests {
    /// Gives an actor a thread that a test can block without starving other tasks.
    private final class QueueExecutor: SerialExecutor {
        private let queue = DispatchQueue(label: "caller")
        private let key = DispatchSpecificKey<Bool>()

        init() { queue.setSpecific(key: key, value: true) }

        var isCurrent: Bool { DispatchQueue.getSpecific(key: key) == true }

        func enqueue(_ job: UnownedJob) { queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) } }
    }

    private actor Caller {
        private let executor = QueueExecutor()
        private var count = 0
        private(set) var wasCancelledWhileBusy = false

        nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

        func useState(_ tree: ClusterClient<Tree>, _ locks: ClusterClient<Locks>) async throws -> [Int] {
            var local = 0
            try await locks.withLock("a") { _ in
                try await tree.put("/a", json: 1)
                preconditionIsolated()
                count += 1
                local += 1
            }
            try await locks.lead("a") { _ in count += 1 }
            try await tree.withLease(.seconds(60)) { _ in count += 1 }
            try await tree.keepLease(.seconds(60)) { _ in count += 1 }
            try await tree.withProjection(of: "/*", as: Int.self) { count += $0.values.count }
            try await tree.withProjection(of: "/*", decoding: { $0.string }) { count += $0.values.count }
            return [count, local]
        }

        /// Each closure captures a property instead of `self`.
        func useCaptureLists(_ tree: ClusterClient<Tree>, _ locks: ClusterClient<Locks>) async throws -> [Bool] {
            try await [
                locks.withLock("a") { [executor] _ in executor.isCurrent },
                locks.lead("a") { [executor] _ in executor.isCurrent },
                tree.withLease(.seconds(60)) { [executor] _ in executor.isCurrent },
                tree.keepLease(.seconds(60)) { [executor] _ in executor.isCurrent },
                tree.withProjection(of: "/*", as: Int.self) { [executor] _ in executor.isCurrent },
                tree.transaction { [executor] _ in executor.isCurrent },
            ]
        }

        func passSendableClosures(_ tree: ClusterClient<Tree>, _ locks: ClusterClient<Locks>) async throws -> [Int] {
            let locked: @Sendable (LogIndex) async throws -> Int = { _ in 1 }
            let leased: @Sendable (Tree.Lease) async throws -> Int = { _ in 2 }
            let projected: @Sendable (TreeProjection<Int>) async throws -> Int = { _ in 3 }
            return try await [
                locks.withLock("a", locked), locks.lead("a", locked), tree.withLease(.seconds(60), leased),
                tree.withProjection(of: "/*", as: Int.self, projected), locks.withLock("a") { @MainActor _ in 4 },
            ]
        }

        func lose(lock isLock: Bool, _ client: FlotillaClient, _ node: RunningNode) async throws {
            if isLock {
                try await client.locks("locks", lease: .seconds(2)).withLock("a") { _ in try await block(node) }
            } else {
                try await client.tree("tree").withLease(.seconds(2)) { _ in try await block(node) }
            }
        }

        /// Stops the node, and occupies the actor until the task is cancelled.
        private func block(_ node: RunningNode) async throws {
            try await node.stop()
            let cancelled = DispatchSemaphore(value: 0)
            await withTaskCancellationHandler(operation: { wait(for: cancelled) }, onCancel: { cancelled.signal() })
        }

        private func wait(for cancelled: DispatchSemaphore) {
            wasCancelledWhileBusy = cancelled.wait(timeout: .now() + 20) == .success
        }
    }

    @Test func `closures use the actor's state, and Sendable closures are still accepted`() async throws {
        try await withNode("tree", "locks") { _, client in
            let (tree, locks) = (try client.tree("tree"), try client.locks("locks"))
            #expect(try await Caller().useState(tree, locks) == [6, 1])
            #expect(try await Caller().passSendableClosures(tree, locks) == [1, 1, 2, 3, 4])
            #expect(try await Caller().useCaptureLists(tree, locks) == Array(repeating: true, count: 6))
        }
    }

    @Test(arguments: [true, false])
    func `losing a lock or lease cancels the closure even if the caller's actor is busy`(isLock: Bool) async throws {
        try await withNode("tree", "locks") { node, client in
            let caller = Caller()
            let error = await #expect(throws: (any Error).self) { try await caller.lose(lock: isLock, client, node) }
            #expect(isLock ? error is LockLost : error is LeaseLost)
            #expect((error as? any FlotillaFailure)?.isRetryable == true)
            #expect(await caller.wasCancelledWhileBusy)
        }
    }
}
