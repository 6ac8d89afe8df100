import FlotillaCommandLine
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaControl

@Suite("Advice and warnings about steps that lose data", .timeLimit(.minutes(1)), .realTime, .serialized)
struct AdviceTests {
    @Test("The advice for a missing leader lists safe steps first, and server shrink last with a warning")
    func withoutLeader() async throws {
        try await withNode { cluster in
            { received in
                guard case .request(.locate) = received else { return [] }
                return [.respond(cluster.located(at: cluster.nodes[0], leader: nil))]
            }
        } _: { endpoint, _ in
            await withTaskGroup(of: Ran.self) { group in
                for command in [["put", "a", "b"], ["leader"], ["member", "list"]] {
                    group.addTask { await flotilla(command + ["--timeout", "3", "--endpoints", endpoint]) }
                }
                for await ran in group {
                    #expect(ran.exitCode == 4)
                    #expect(ran.errors.hasPrefix("flotilla: no_leader: "), "\(ran.errors)")
                    #expect(ran.errors.hasSuffix(Self.advice), "\(ran.errors)")
                }
            }
        }
    }

    @Test("Other errors, and a no-leader error that names a leader, do not advise server shrink")
    func otherErrors() throws {
        let leader = try ServerID("kv@n1")
        #expect(ControlFailure(FlotillaError(.noLeader, "out of reach", leader: leader)).advice == nil)
        #expect(ControlFailure(FlotillaError(.unreachable, "no node answers")).advice == nil)
    }

    @Test("A command that fails on the default cluster explains how to select another cluster")
    func defaultCluster() async throws {
        try await PretendedFleet.with(1, ["store": [1]]) { fleet in
            let unknown = await fleet.run("get", "a")
            #expect(unknown.exitCode == 1 && unknown.errors.hasPrefix("flotilla: unknown_cluster"), "\(unknown)")
            #expect(
                unknown.errors.hasSuffix(
                    "Without --cluster the cluster is kv. These clusters run the state machine 'kv': store\n"))
            #expect(await !fleet.run("get", "a", "--cluster", "kv").errors.contains("Without --cluster"))
        }
        try await PretendedFleet.with(1, ["kv": [1]]) { fleet in
            let other = await fleet.run("queue", "status")
            #expect(other.exitCode == 1 && other.errors.hasSuffix("cluster start NAME --machine queue\n"), "\(other)")
        }
    }

    @Test("The failure of a partly completed command keeps its advice")
    func partlyDone() {
        let failure = ControlFailure(FlotillaError(.noLeader, "nobody leads")).following("kv@n2 was added")
        #expect(failure.advice != nil)
    }

    @Test(
        "The help of a destructive command warns of data loss or explains how to recover the data",
        arguments: [
            (["server", "shrink"], "Acknowledged writes may be lost"),
            (["server", "shrink"], "Never reuse the data directories of the failed nodes"),
            (["store", "reset"], "flotilla-archiver restore --discarded"),
            (["member", "remove"], "flotilla-archiver restore --discarded"),
        ])
    func help(_ command: [String], _ text: String) async {
        let ran = await flotilla(command + ["--help"])
        let unwrapped = ran.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(unwrapped.contains(text), "\(ran.output)")
    }

    private static let advice = """
        If this persists, a majority of the members may be down. Start their nodes with the correct data directories.
        If the nodes are running, check the network between them.
        Use `flotilla server shrink` only if those data directories are permanently lost.
        Shrinking may lose acknowledged writes, and the lost data directories must never be used again.

        """
}
