import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests clients that lack a permission, or lose a permission while they are connected.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct TakenRightTests {
    private static let refusal = FlotillaError(.forbidden, "client/app may not write to cluster kv: it has read")

    @Test(arguments: [refusal, FlotillaError(.sessionExpired, "it is gone")])
    func `a message stream throws forbidden if the client loses its permission`(answer: FlotillaError) async throws {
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
            // Drop the connection, so that the client sends a keep-alive over a new connection and gets the rejection.
            await bench.nodes[0].dropConnections()
            let end = await code { for try await _ in messages {} }
            #expect(end == .forbidden)
            // Queries still work, because the client has kept its read permission.
            let sum = await bench.sum()
            #expect(sum == 0)
        }
    }

    @Test func `one node with an outdated access file does not block access to a cluster`() async throws {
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
            // Release the first node's response only now, so that the second node's `forbidden` arrives first.
            bench.nodes[0].release()
            let reply = try await sum
            #expect(reply == 5)
        }
    }

    @Test func `locating a cluster fails immediately with forbidden if all nodes deny access`() async throws {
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

    @Test func `a call's error explains why the client's certificates cannot be loaded`() async throws {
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

    @Test func `startCluster reports an unknown outcome if a retry is forbidden after a lost response`() async throws {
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
