import Flotilla
import NIOCore
import TestSupport
import Testing

/// Tests that operations for one state machine never reach a cluster with a different state machine, which could
/// misinterpret their bytes.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct WrongMachineTests {
    @Test func `a key-value put to a counter cluster is rejected, and leaves the counter unchanged`() async throws {
        try await withNode("counter", "kv") { _, client in
            let keys = try client.keyValue("counter")
            let refused = await failure { try await keys.put("greeting", "hello") }
            #expect(refused?.code == .invalidArgument)
            #expect(refused?.message == "cluster counter has the state machine 'counter', but the handle is for 'kv'")
            #expect(try await client.counter("counter").value() == 0)
            // The check also applies once the cluster is already located, and to other state machines.
            #expect(await failure { _ = try await keys.get("greeting") }?.code == .invalidArgument)
            #expect(await failure { _ = try await client.counter("kv").value() }?.code == .invalidArgument)
            #expect(await failure { try await client.locks("kv").withLock("a") { _ in } }?.code == .invalidArgument)
            #expect(try await client.counter("counter").add(2) == 2)
        }
    }

    @Test func `a rejected handle works after the cluster was replaced with a fitting one`() async throws {
        try await withNode("counter") { _, client in
            let keys = try client.keyValue("counter")
            #expect(await failure { _ = try await keys.get("greeting") }?.code == .invalidArgument)
            let other = try await FlotillaClient.connect(to: client.nodes().map(\.address))
            try await other.deleteCluster("counter")
            try await other.create("counter", of: KeyValue.self).put("greeting", "hello")
            await other.shutdown()
            #expect(try await keys.get("greeting")?.value == ByteBuffer(string: "hello"))
        }
    }

    @Test func `pipelines and queue consumers are rejected by a cluster with another state machine`() async throws {
        try await withNode("counter") { _, client in
            let pipeline = try client.keyValue("counter").pipeline(openCommands: 10)
            try await pipeline.submit(.delete(KeyValue.Key("a")), correlation: 1)
            pipeline.finish()
            for await batch in pipeline.notifications {
                for command in batch.commands {
                    guard case .failure(let error) = command.result else {
                        throw TooLate(description: "it was applied")
                    }
                    #expect(error.code == .invalidArgument)
                }
            }
            let refused = await failure {
                for try await _ in try client.queue("counter").jobs() { throw TooLate(description: "a job came") }
            }
            #expect(refused?.code == .invalidArgument)
            #expect(try await client.counter("counter").value() == 0)
        }
    }

    @Test func `a handle checks the cluster's state machine only if the caller names the state machine`() async throws {
        try await withNode("counter") { _, client in
            let counter: ClusterClient<Counter> = try client.cluster("counter")
            #expect(try await counter.add() == 1)
            let named = try client.cluster("counter", machine: "sum", of: Counter.self)
            #expect(await failure { _ = try await named.value() }?.code == .invalidArgument)
        }
    }
}
