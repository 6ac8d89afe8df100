import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests `waitUntilApplied`, which waits until the leader has applied a log entry.
@Suite(.timeLimit(.minutes(1)), .realTime) struct AwaitedEntryTests {
    @Test func `waitUntilApplied fails without retrying if the leader reports an unknown outcome`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard received.isWait else { return leads(received) }
                    return [.respond(.error(FlotillaError(.outcomeUnknown, "a snapshot stands for the entry")))]
                }
            ]
        } _: { bench in
            let entry = AppliedEntry(index: 7, term: 1)
            #expect(
                await code { try await bench.adder.waitUntilApplied(entry, timeout: .seconds(3)) } == .outcomeUnknown)
            #expect(bench.nodes[0].received.count(where: \.isWait) == 1, "the answer would be the same each time")
        }
    }

    @Test func `waitUntilApplied repeats its request after a lost connection`() async throws {
        let losses = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.isWait && losses.countDown() ? [.close] : leads($0) }]
        } _: { bench in
            try await bench.adder.waitUntilApplied(AppliedEntry(index: 7, term: 1), timeout: .seconds(30))
            #expect(bench.nodes[0].received.count(where: \.isWait) == 2)
        }
    }
}

extension Received {
    fileprivate var isWait: Bool { if case .request(.awaitApplied) = self { true } else { false } }
}
