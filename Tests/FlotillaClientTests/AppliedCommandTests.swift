import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests calls that fail although their command was applied. The error must not report the command as not applied,
/// because the caller would then resend the command.
@Suite(.timeLimit(.minutes(1)), .realTime) struct AppliedCommandTests {
    @Test func `a command whose reply cannot be decoded fails with replyGone`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard !received.commands.isEmpty else { return leads(received) }
                    let short = received.commands.map { item in
                        (correlation: item.correlation, index: LogIndex(1), reply: ByteBuffer(string: "x"))
                    }
                    return [cluster.results(short, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            #expect(await code { _ = try await bench.adder.process(1) } == .replyGone)
            let pipeline = bench.adder.pipeline(openCommands: 1)
            try await pipeline.submit(1, correlation: 1)
            pipeline.finish()
            var codes: [FlotillaError.Code?] = []
            for await batch in pipeline.notifications {
                for command in batch.commands {
                    if case .failure(let error) = command.result { codes.append(error.code) } else { codes.append(nil) }
                }
            }
            #expect(codes == [.replyGone])
        }
    }

    @Test func `cancelling a call after the leader has applied its command throws replyGone`() async throws {
        let isApplied = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if case .request(.locate) = received, isApplied.value {
                        return [.respond(.error(FlotillaError(.busy, "the node has no room")))]
                    }
                    if !received.commands.isEmpty { isApplied.change { $0 = true } }
                    return leads(received)
                }
            ]
        } _: { bench in
            let other = try NodeName("n2")
            let call = Task { try await bench.adder.process(1, replyFrom: .member(other), timeout: .seconds(30)) }
            // Wait for the `locate` request with which the client looks for the other member after the leader's reply.
            await bench.nodes[0].wait { received in
                guard let applied = received.firstIndex(where: { !$0.commands.isEmpty }) else { return false }
                return received[applied...].contains {
                    if case .request(.locate(_, false, _)) = $0 { true } else { false }
                }
            }
            call.cancel()
            #expect(await code { _ = try await call.value } == .replyGone)
        }
    }
}
