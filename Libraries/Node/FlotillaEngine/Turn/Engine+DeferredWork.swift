import FlotillaConsensus
import FlotillaWire

/// Runs the work that was deferred because the event loop's time budget was used up (see `TurnBudget`).
extension Engine {
    /// Charges the time of a finished unit of work to the time budget, and returns that time in nanoseconds. `began` is
    /// the value of `stopwatch` when the work began.
    ///
    /// - Parameter server: The member that did the work, or `nil` for work of the node itself.
    @discardableResult
    func endStep(of server: HostedServer?, since began: UInt64) -> UInt64 {
        let nanoseconds = stopwatch() - began
        server?.counters.loopNanoseconds += nanoseconds
        budget.charge(nanoseconds, to: server?.flow ?? .node, now: now)
        return nanoseconds
    }

    /// Runs deferred work in fair order until no work is waiting or the turn's time budget is used up.
    func runWaitingSteps() {
        while let (flow, turns) = budget.next() {
            if let server = servers[flow: flow] {
                // If the member ran no queued commands or queries, let it use this share of event loop time to apply
                // entries, which `finishTurnOfServers` does below.
                if !runClientStep(of: server, turns: turns) { budget.grant(flow) }
                markDirty(server)
            } else {
                _ = runWaitingWork(of: flow)
            }
            if waitingWork.hasWork(flow) { wakeOrBlock(flow) }
            finishTurnOfServers()
        }
    }

    /// Runs one step of the member's deferred commands or queries. A member's steps rotate between applying entries,
    /// appending commands and answering queries.
    ///
    /// - Returns: `false` if this step should apply entries instead, or if no client work is waiting.
    private func runClientStep(of server: HostedServer, turns: Int) -> Bool {
        switch turns % 3 {
        case 0 where server.applied < server.core.commitIndex: false
        case 1: appendDelayedFrame(of: server) || runWaitingWork(of: server.flow)
        default: runWaitingWork(of: server.flow) || appendDelayedFrame(of: server)
        }
    }
}
