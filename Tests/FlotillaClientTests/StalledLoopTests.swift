import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// The client's event loop stands still for longer than a command may take.
@Suite(.timeLimit(.minutes(1)), .realTime) struct StalledLoopTests {
    @Test func `a command of a new pipeline is notified even if it expires before the client knows the pipeline`()
        async throws
    {
        try await Bench.with { configuration in
            configuration.openCommands = 1
        } scripts: { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.commands.isEmpty ? leads($0) : [] }]
        } _: { bench in
            // Takes all the room.
            let open = Task { try await bench.adder.process(1, timeout: .seconds(50)) }
            defer { open.cancel() }
            await bench.nodes[0].wait { $0.contains { !$0.commands.isEmpty } }
            let adder = bench.adder
            // While this runs, the event loop takes nothing that is submitted.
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
