import InMemoryTracing
import Metrics
import MetricsTestKit
import TestSupport
import Testing
import Tracing

@testable import Flotilla

/// Tests the client's tracing spans and duration metrics, which follow OpenTelemetry's conventions for databases.
@Suite(.serialized, .timeLimit(.minutes(1)), .realTime) struct TelemetryTests {
    @Test func `each command and query records a span and a duration, including its error type`() async throws {
        try await withNode("kv", "counter") { node, _ in
            let client = try await anotherClient(of: node)
            let tracer = InMemoryTracer()
            let metrics = TestMetrics()
            _ = client.companion("telemetry") { Telemetry(tracer: tracer, metrics: metrics) }
            try await client.keyValue("kv").put("a", "b")
            _ = try await client.keyValue("kv").get("a")
            _ = try await client.cluster("kv", of: KeyValue.self).process(.delete(KeyValue.Key("a")))
            _ = await failure { _ = try await client.counter("kv").value() }
            let spans = tracer.finishedSpans
            #expect(spans.map(\.operationName) == ["put kv", "get kv", "process kv", "value kv"])
            #expect(spans.allSatisfy { $0.kind == .client })
            let attributes = try #require(spans.last?.attributes)
            #expect(attributes.get("db.system.name") == .string("flotilla"))
            #expect(attributes.get("db.operation.name") == .string("value"))
            #expect(attributes.get("db.namespace") == .string("kv"))
            #expect(attributes.get("error.type") == .string("invalid_argument"))
            #expect(spans.map(\.errors.count) == [0, 0, 0, 1])
            let timers = metrics.timers(label: "db.client.operation.duration")
            #expect(timers.count == 4 && timers.allSatisfy { $0.values.count == 1 })
            #expect(
                Set(timers.map { $0.dimensions.map(\.0) }) == [["db.system.name", "db.operation.name", "error.type"]])
            await client.shutdown()
        }
    }

    @Test func `no observer is created without a tracing or metrics backend`() {
        let isObserved = Telemetry(tracer: NoOpTracer(), metrics: NOOPMetricsHandler.instance).observer() != nil
        #expect(!isObserved)
    }

    @Test func `tree calls record spans, but the long-polling query of a watch does not`() async throws {
        try await withNode("tree") { node, _ in
            let (client, tracer) = (try await anotherClient(of: node), InMemoryTracer())
            _ = client.companion("telemetry") { Telemetry(tracer: tracer, metrics: TestMetrics()) }
            let tree = try client.tree("tree")
            var changes = try await tree.watch("/a").makeAsyncIterator()
            try await tree.put("/a", "b")
            _ = try await changes.next()
            try await tree.transaction { try $0.delete("/a") }
            #expect(Set(tracer.finishedSpans.map(\.operationName)) == ["watch tree", "put tree", "commit tree"])
            await client.shutdown()
        }
    }
}
