import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Clients that lose a right while they are connected.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct TakenRightTests {
    private static let refusal = FlotillaError(.forbidden, "client/app may not write to cluster kv: it has read")

    @Test(arguments: [refusal, FlotillaError(.sessionExpired, "it is gone")])
    func `whoever takes messages learns that there won't be any more`(answer: FlotillaError) async throws {
        let isTaken = Counted(false)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard isTaken.value, case .request(let request) = received else { return leads(received) }
                    switch request {
                    case .keepSessions: return [.respond(.error(answer))]
                    case .openSession: return [.respond(.error(Self.refusal))]
                    default: return leads(received)
                    }
                }
            ]
        } _: { bench in
            let (_, messages) = try await bench.adder.messages()
            isTaken.change { $0 = true }
            // The client attaches its session to the next connection.
            await bench.nodes[0].dropConnections()
            let end = await code { for try await _ in messages {} }
            #expect(end == .forbidden)
            // What it may still do goes on.
            let sum = await bench.sum()
            #expect(sum == 0)
        }
    }

    @Test func `a node whose access file is older than that of the others keeps nobody from a cluster`() async throws {
        try await Bench.with(nodes: 2) { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.locate) = received else { return leads(received) }
                    return [.hold(cluster.located(at: cluster.nodes[0], leader: cluster.nodes[0]))]
                },
                { received in
                    guard case .request(.locate) = received else { return [] }
                    return [.respond(.error(Self.refusal))]
                },
            ]
        } _: { bench in
            async let sum = bench.adder.process(5).reply
            await bench.nodes[1].wait { received in
                received.contains { if case .request(.locate) = $0 { true } else { false } }
            }
            // It is refused first.
            bench.nodes[0].release()
            let reply = try await sum
            #expect(reply == 5)
        }
    }

    @Test func `whoever may not know where a cluster is hears it at once`() async throws {
        try await Bench.with(nodes: 2, { $0.timeout = .seconds(50) }) { cluster in
            let leads = cluster.leads(Adder())
            let refuses: TestNode.Script = { received in
                guard case .request(.locate) = received else { return leads(received) }
                return [.respond(.error(Self.refusal))]
            }
            return [refuses, refuses]
        } _: { bench in
            for waiting in [false, true] {
                let refused = await code { _ = try await bench.adder.location(waiting: waiting) }
                #expect(refused == .forbidden)
            }
        }
    }

    @Test func `a client that waits for its certificates says what is wrong with them`() async throws {
        var configuration = ClientConfiguration()
        configuration.certsDirectory = "/there/is/no/such/directory"
        configuration.timeout = .seconds(1)
        let address = NodeAddress(host: "127.0.0.1", port: 1)
        let client = try FlotillaClient(endpoints: [address], configuration: configuration)
        await #expect {
            _ = try await client.overview()
        } throws: { error in
            "\(error)".hasSuffix("certs-dir: /there/is/no/such/directory/ca.crt is missing")
        }
        await client.shutdown()
    }

    @Test func `a start that may have worked before the right was taken has an unknown outcome`() async throws {
        let lost = Counted(1)
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard case .request(.startCluster) = received else { return leads(received) }
                    return lost.countDown() ? [.close] : [.respond(.error(Self.refusal))]
                }
            ]
        } _: { bench in
            let name = try ClusterName("new")
            let end = await code {
                _ = try await bench.client.startCluster(name, machine: "kv", nodes: [bench.nodes[0].name])
            }
            #expect(end == .outcomeUnknown)
        }
    }
}
