import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

/// Exit code 4 means that nothing was done, so a command that fails after doing part of its work must exit with a
/// different code.
@Suite("Commands that fail after doing part of their work", .timeLimit(.minutes(1)), .realTime)
struct PartlyDoneTests {
    private static let noLeader = ClientResponse.error(FlotillaError(.noLeader, "the script says so"))

    @Test("member add exits with 3 if the leader is lost after the member was added")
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

    @Test("import exits with 3 if the leader is lost after some records were stored")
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
            // Use more lines than can be in flight at a time, so that some puts are sent after the leader is lost.
            let file = try TemporaryFile((0..<10_000).map { "k\($0)\tv\n" }.joined())
            let ran = await flotilla("import", file.path, "--timeout", "2", "--endpoints", endpoint)
            #expect(ran.exitCode == 3)
            #expect(!ran.output.hasPrefix("0 acknowledged"))
        }
    }

    @Test("cluster start --count exits with 3 if only some of the clusters were started")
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
