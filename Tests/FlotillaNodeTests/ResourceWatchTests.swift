import FlotillaMachine
import FlotillaWire
import Foundation
import TestSupport
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaNode

@Suite(.timeLimit(.minutes(1)), .realTime) struct ResourceWatchTests {
    /// Recovered members start compacting immediately, and a compaction must know whether the disk is nearly full.
    @Test func `the kernel knows the free disk space as soon as the node has started`() async throws {
        let path = NSTemporaryDirectory() + "flotilla-resources-" + UUID().uuidString
        // A temporary directory that cannot be removed does not affect the result of the test.
        defer { try? FileManager.default.removeItem(atPath: path) }
        let running = try await EmbeddedNode.start("n1", in: path, machines: MachineRegistry())
        let isKnown = try await withCheckedThrowingContinuation { (result: CheckedContinuation<Bool, any Error>) in
            let error = running.node.handle.execute {
                result.resume(returning: $0.kernel.engine.capacity.estimator.free.disk != nil)
            }
            if let error { result.resume(throwing: error) }
        }
        #expect(isKnown)
        running.askToStop()
        try await running.ended()
    }
}
