import FlotillaConsensus
import FlotillaWire

/// Runs the steps that have waited for time on the event loop (see `TurnBudget`).
extension Kernel {
    /// Counts the time of a step, which began at this value of the stopwatch.
    ///
    /// - Parameter server: `nil` for work of the node itself.
    @discardableResult
    func endStep(of server: HostedServer?, since began: UInt64) -> UInt64 {
        let nanoseconds = stopwatch() - began
        server?.counters.loopNanoseconds += nanoseconds
        budget.charge(nanoseconds, to: server?.flow ?? TurnBudget.nodeFlow, now: now)
        return nanoseconds
    }

    /// Gives the rest of the turn to the flows that wait.
    func runWaitingSteps() {
        while let (flow, turns) = budget.next() {
            if let server = servers[flow: flow] {
                // Entries are applied at the end of the server's turn.
                if !runClientStep(of: server, turns: turns) { budget.grant(flow) }
                markDirty(server)
            } else {
                _ = runWaitingWork(of: flow)
            }
            if waitingWork.hasWork(flow) { wakeOrBlock(flow) }
            finishTurnOfServers()
        }
    }

    /// Within a server, applying, commands and queries take turns.
    ///
    /// - Returns: `false` if it is the turn of applying, or nothing else waits.
    private func runClientStep(of server: HostedServer, turns: Int) -> Bool {
        switch turns % 3 {
        case 0 where server.applied < server.core.commitIndex: false
        case 1: appendDelayedFrame(of: server) || runWaitingWork(of: server.flow)
        default: runWaitingWork(of: server.flow) || appendDelayedFrame(of: server)
        }
    }
}
