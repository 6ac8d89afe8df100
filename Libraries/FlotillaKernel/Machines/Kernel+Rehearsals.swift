import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A query that traps, or a command that traps when it is read, ends its node. Its client then sends it to the next node.
/// So that this can't end a majority, a node first tries such input on another thread whenever no node can be spared.
/// Neither changes the state, so nothing is lost if that thread never returns.
///
/// It is not always done, because it takes two switches of threads and doubles the work.
extension Kernel {
    /// Whether a server tries queries and commands before it runs them.
    func mustRehearse(for server: HostedServer) -> Bool {
        guard server.mayTrap, survives != nil else { return false }
        if peers.contains(where: { !$0.isUp || $0.link == nil }) { return true }
        // The previous leader may be dying, which takes a while if it writes a backtrace or a core.
        if server.core.role == .leader, !server.core.hasReachedAllVoters { return true }
        // Of two voters, neither can be spared. With one, there is no other node that a trap could spread to.
        return server.core.configuration.members.count(where: \.isVoter) == 2
    }

    /// Tries some inputs on a server's machine.
    ///
    /// - Returns: the positions of those that it traps on.
    func trapping(
        among inputs: [ByteBuffer], of server: HostedServer, _ run: @escaping (HostedMachine, ByteBuffer) -> Void
    ) -> [Int] {
        guard let survives else { return [] }
        var found: [Int] = []
        var next = 0
        func runRest(_ machine: HostedMachine) {
            while next < inputs.count {
                run(machine, inputs[next])
                next += 1
            }
        }
        while next < inputs.count, !survives({ [machine = server.machine] in runRest(machine) }) {
            found.append(next)
            next += 1
        }
        if !found.isEmpty { output.events.append(.trapCaught(server.creation.id)) }
        return found
    }

    /// The correlations of those queries of a frame that the machine traps on, as far as they must be tried.
    func trappingQueries(in frame: ByteBuffer, at context: QueryContext, of server: HostedServer) -> [UInt64] {
        guard mustRehearse(for: server) else { return [] }
        var queries: [(correlation: UInt64, bytes: ByteBuffer)] = []
        // It was decoded before without an error, so it can't throw now.
        _ = try? QueryBatch.decode(frame) { correlation, query, _ in queries.append((correlation, query)) }
        let found = trapping(among: queries.map(\.bytes), of: server) { machine, query in
            var answer = ByteBuffer()
            // A query that can't be read is refused later.
            _ = try? machine.answer(query, at: context, into: &answer)
        }
        return found.map { queries[$0].correlation }
    }

    func trapped(_ server: HostedServer, on what: String) -> FlotillaError {
        FlotillaError(
            .malformed,
            "the machine of \(server.creation.id) traps on this \(what); the standard error of node \(identity.name) may say why"
        )
    }
}
