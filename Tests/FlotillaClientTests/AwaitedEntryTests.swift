import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// A client waits until the leader has applied an entry.
@Suite(.timeLimit(.minutes(1)), .realTime) struct AwaitedEntryTests {
    @Test func `the call ends when the leader can't tell any more whether the entry was applied`() async throws {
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

    @Test func `the call asks again when the connection was lost`() async throws {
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
