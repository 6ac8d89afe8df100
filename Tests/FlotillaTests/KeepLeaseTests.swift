import Flotilla
import TestSupport
import Testing

@Suite(.serialized, .timeLimit(.minutes(1)), .realTime) struct KeepLeaseTests {
    @Test func `keepLease restarts its closure with a new lease after the lease is lost`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            var leases: [Tree.Lease] = []
            let isRegistered = try await tree.keepLease(.seconds(4)) { lease in
                leases.append(lease)
                try await tree.put("/worker", "", lifetime: .lease(lease))
                if leases.count == 1 {
                    try await tree.process(.revoke(lease))
                    try await Task.sleep(for: .seconds(3_600))
                }
                return try await tree.exists("/worker")
            }
            #expect(isRegistered && leases.count == 2 && leases.first != leases.last)
            #expect(try await !tree.exists("/worker"))
        }
    }

    @Test func `keepLease throws if a nested lease is lost or the tree is deleted`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            await #expect(throws: LeaseLost.self) {
                try await tree.keepLease(.seconds(60)) { _ in
                    try await tree.withLease(.seconds(60)) { _ = try await tree.process(.revoke($0)) }
                }
            }
            let error = await failure {
                try await tree.keepLease(.seconds(2)) { _ in
                    try await client.deleteCluster("tree")
                    try await Task.sleep(for: .seconds(3_600))
                }
            }
            #expect(error?.isRetryable == false)
        }
    }
}
