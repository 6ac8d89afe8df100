import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a client whose event loop is blocked for longer than a command's timeout.
@Suite(.timeLimit(.minutes(1)), .realTime) struct StalledLoopTests {
    @Test func `a command that times out before the event loop has registered its pipeline still gets a result`()
        async throws
    {
        try await Bench.with { configuration in
            configuration.openCommands = 1
        } scripts: { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.commands.isEmpty ? leads($0) : [] }]
        } _: { bench in
            // This command uses up the client's limit of one command in flight.
            let open = Task { try await bench.adder.process(1, timeout: .seconds(50)) }
            defer { open.cancel() }
            await bench.nodes[0].wait { $0.contains { !$0.commands.isEmpty } }
            let adder = bench.adder
            // Submit on the event loop, which therefore cannot drain the submission queue before the command expires.
            let notified: [UInt64] = try await bench.client.onLoop { core, complete in
                let seen = Counted<[UInt64]>([])
                let pipeline = adder.pipeline(timeout: .zero) { batch in
                    seen.change { $0 += batch.commands.map(\.correlation) }
                }
                var item = ByteBuffer()
                CommandItem.append(hasSession: true, into: &item) { Int64(5).encode(into: &$0) }
                do throws(FlotillaError) { try pipeline.submitOrWait(item, correlation: 7) } catch {
                    return complete(.failure(error))
                }
                core.expireWaiters { $0.deadline <= .now() }
                core.endTurn()
                complete(.success(seen.value))
            }
            #expect(notified == [7])
        }
    }
}
