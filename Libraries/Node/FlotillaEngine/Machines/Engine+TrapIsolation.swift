import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Prevents a trap in an application's state machine from crashing a majority of the nodes. Code that may trap runs on
/// a *spare thread* of the node's pool, where a trap stops only that thread. Only code that does not modify the state runs there, so no
/// state is lost if the code never returns.
///
/// Queries always run on the spare thread, because one query can reach all nodes at the same time. Commands are
/// normally decoded on the event loop, where a trap crashes the leader's node, and the client then resends the command
/// to the next leader. Whenever the cluster cannot afford to lose a node, the leader therefore decodes commands on the
/// spare thread first. The leader does not always do so, because that costs two thread switches for each frame.
extension Engine {
    /// Returns whether the leader `server` must first decode commands on the spare thread, where a trap cannot crash
    /// the node.
    func mustRehearse(for server: HostedServer) -> Bool {
        guard server.mayTrap, survives != nil else { return false }
        if peers.contains(where: { !$0.isUp || $0.link == nil }) { return true }
        // A second crash would halt the member, although only the client's command is faulty.
        if applyMark.isSuspected(.commandDecoding, of: server.uid) { return true }
        // A voter that has not responded may be the previous leader in the middle of a crash, which takes a while if
        // the process writes a backtrace or a core dump.
        if !server.core.hasReachedAllVoters { return true }
        // A cluster with two voters cannot afford to lose either node. With one voter, there is no other node that the
        // same command could crash.
        return server.core.configuration.members.count(where: \.isVoter) == 2
    }

    /// Runs a member's code on the spare thread, or on the event loop if the node has no spare thread.
    ///
    /// - Parameter link: Returns the connection of the running query, whose client is told if the query is slow.
    /// - Returns: `false` if `body` trapped.
    func isolate(
        _ call: MachineCall, of uid: ServerUID, askedOn link: (() -> Link)? = nil, _ body: @escaping () -> Void
    ) -> Bool {
        let isOutermost = !gate.isEntered
        defer { if isOutermost { gate.leave() } }
        // Enter the gate on the thread that runs the code, because a crash is attributed by thread.
        let enterAndRun = { [gate] in
            _ = gate.enter(call, of: uid)
            body()
        }
        guard let survives else {
            enterAndRun()
            return true
        }
        return survives(enterAndRun, link.map { QueryOrigin(link: $0, server: uid) })
    }

    /// The connection on which a running query has arrived, and the member that runs the query.
    package struct QueryOrigin {
        package var link: () -> Link
        package var server: ServerUID
    }

    /// Calls `run` with the member's state machine for each input, on the spare thread that isolates traps.
    ///
    /// - Returns: The indexes of the inputs that caused a trap.
    func trapping(
        among inputs: [ByteBuffer], of server: HostedServer, _ run: @escaping (HostedMachine, Int, ByteBuffer) -> Void
    ) -> [Int] {
        var found: [Int] = []
        var next = 0
        func runRest(_ machine: HostedMachine) {
            while next < inputs.count {
                run(machine, next, inputs[next])
                next += 1
            }
        }
        while next < inputs.count,
            !isolate(.commandDecoding, of: server.uid, { [machine = server.machine] in runRest(machine) })
        {
            found.append(next)
            next += 1
        }
        if !found.isEmpty { output.events.append(.trapCaught(server.creation.id)) }
        return found
    }

    func trapped(_ server: HostedServer, on what: String) -> FlotillaError {
        FlotillaError(
            .malformed,
            """
            the state machine of \(server.creation.id) traps on this \(what); the log output of node \(identity.name) \
            says why
            """
        )
    }
}
