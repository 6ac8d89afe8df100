import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Keeps traps of an application's machine from ending a majority of the nodes. A trap on the spare thread stops only that
/// thread. Only code that does not change the state runs there, so nothing is lost if it never returns.
///
/// Queries always run there, because one query can reach all nodes at once. A command is read on the event loop, and a trap
/// ends the leader's node. Its client then sends it to the next leader. So whenever no node can be spared, the leader reads
/// commands on the spare thread first. It does not always, because that takes two switches of threads for each frame.
extension Kernel {
    /// Whether a leader reads commands on the spare thread first.
    func mustRehearse(for server: HostedServer) -> Bool {
        guard server.mayTrap, survives != nil else { return false }
        if peers.contains(where: { !$0.isUp || $0.link == nil }) { return true }
        // The previous leader may be dying, which takes a while if it writes a backtrace or a core.
        if !server.core.hasReachedAllVoters { return true }
        // Of two voters, neither can be spared. With one, there is no other node that a trap could spread to.
        return server.core.configuration.members.count(where: \.isVoter) == 2
    }

    /// Runs a server's machine on some inputs, on the spare thread.
    ///
    /// - Returns: the positions of those that it traps on.
    func trapping(
        among inputs: [ByteBuffer], of server: HostedServer, _ run: @escaping (HostedMachine, Int, ByteBuffer) -> Void
    ) -> [Int] {
        guard let survives else { return [] }
        var found: [Int] = []
        var next = 0
        func runRest(_ machine: HostedMachine) {
            while next < inputs.count {
                run(machine, next, inputs[next])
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

    /// What a machine has made of a query on the spare thread.
    struct SpareAnswer {
        var evaluation: Evaluation
        var bytes = ByteBuffer()
    }

    /// Has an application's machine answer the next queries on the spare thread, as many as fit into a step; `nil` for any
    /// other machine.
    func spareAnswers(
        to queries: QueryBatch.Cursor, at context: QueryContext, of server: HostedServer, _ timer: StepTimer
    ) -> ArraySlice<SpareAnswer>? {
        guard server.mayTrap, let survives else { return nil }
        var answers: [SpareAnswer] = []
        let hasSurvived = survives { [machine = server.machine, stopwatch] in
            var (rest, timer, bytes) = (queries, timer, 0)
            while let query = rest.next()?.query {
                var answer = SpareAnswer(evaluation: .answered)
                do throws(WireError) {
                    let pending = try machine.answer(query, at: context, into: &answer.bytes)
                    if let pending { answer.evaluation = .needs(pending) }
                } catch {
                    answer.evaluation = .failed(error)
                }
                answers.append(answer)
                bytes += answer.bytes.readableBytes
                if bytes >= AnswerBudget.connectionBytes || timer.isOver(by: stopwatch) { return }
            }
        }
        if !hasSurvived {
            answers.append(SpareAnswer(evaluation: .failed(nil)))
            output.events.append(.trapCaught(server.creation.id))
        }
        return answers[...]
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
