import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

/// Exit code 4 says that nothing was done. A command that has done a part of its work ends with another one.
@Suite("Commands that end in the middle", .timeLimit(.minutes(1)), .realTime)
struct PartlyDoneTests {
    private static let noLeader = ClientResponse.error(FlotillaError(.noLeader, "the script says so"))

    @Test("A member that was added and may vote by now")
    func addedMember() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                if case .request(.members) = received { [.respond(Self.noLeader)] } else { leads(received) }
            }
        } _: { endpoint, _ in
            let ran = await flotilla("member", "add", "kv@n2", "--timeout", "1", "--endpoints", endpoint)
            #expect(ran.exitCode == 3)
            #expect(ran.errors.contains("kv@n2 was added"))
            #expect(ran.errors.contains("node n2 is not reachable, so its data directory was not checked"))
        }
    }

    @Test("An import whose cluster loses its leader")
    func importedLines() async throws {
        let hasLeader = Mutex(true)
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            let node = cluster.nodes[0]
            return { received in
                if case .request(.locate) = received, !hasLeader.withLock({ $0 }) {
                    return [.respond(cluster.located(at: node, leader: nil))]
                }
                guard !received.commands.isEmpty else { return leads(received) }
                let isFirst = hasLeader.withLock { hasLeader in
                    defer { hasLeader = false }
                    return hasLeader
                }
                return isFirst ? leads(received) : [cluster.rejections(received.commands, .notLeader, from: node)]
            }
        } _: { endpoint, _ in
            // More lines than may be on their way at a time.
            let file = try TemporaryFile((0..<10_000).map { "k\($0)\tv\n" }.joined())
            let ran = await flotilla("import", file.path, "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 3)
            #expect(!ran.output.hasPrefix("0 acknowledged"))
        }
    }

    @Test("Several clusters of which one can't be started")
    func startedClusters() async throws {
        try await withNode { cluster in
            let leads = cluster.leadsKeyValue()
            return { received in
                guard case .request(.startCluster(let request)) = received, request.name.description == "c-2" else {
                    return leads(received)
                }
                return [.respond(Self.noLeader)]
            }
        } _: { endpoint, _ in
            let ran = await flotilla(
                "cluster", "start", "c", "--count", "2", "--members", "n1", "--timeout", "1", "--endpoints", endpoint)
            #expect(ran.exitCode == 3)
            #expect(ran.errors.contains("1 of 2 clusters"))
        }
    }
}
