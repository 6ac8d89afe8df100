import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// The servers that have applied entries since some of their parked queries were checked. All their checks together
/// get 5 % of the event loop's time, so under load one check covers many entries.
struct Rechecks {
    private var flows = FairQueue(headStart: Int(TurnBudget.stepNanoseconds))
    private var pauseEnd = Instant(nanoseconds: 0)

    /// When the next step is due; `nil` if there is nothing to check.
    var deadline: Instant? { flows.isEmpty ? nil : pauseEnd }

    mutating func add(_ flow: Int) { flows.wake(flow) }

    mutating func next(at now: Instant) -> Int? { flows.isEmpty || now < pauseEnd ? nil : flows.next() }

    mutating func charge(_ nanoseconds: UInt64, to flow: Int, at now: Instant) {
        flows.charge(Int(nanoseconds), to: flow)
        pauseEnd = now + .nanoseconds(20 * min(nanoseconds, TurnBudget.turnNanoseconds))
    }
}

/// The queries of watches wait in the node until the machine has news for them.
extension Kernel {
    /// After this time a parked query is answered without news, so that its client's position in the history keeps up.
    private static let parkingTime = Duration.seconds(1)

    /// - Returns: `false` if the query must be answered.
    func park(_ ticket: WaitingReads.Ticket, in server: HostedServer) -> Bool {
        var queries = QueryBatch.Cursor(verified: ticket.body)
        guard let (correlation, query) = queries.next(), let later = server.machine.queryToRepeat(for: query) else {
            return false
        }
        var parked = ticket.part(later, correlation: correlation, after: nil)
        parked.isWatch = true
        parked.deadline = min(ticket.deadline, now + Self.parkingTime)
        guard server.reads.hasCapacity(for: parked) else { return false }
        server.reads.park(parked, checkedAt: server.applied)
        trackTimeouts(of: server)
        return true
    }

    /// Answers the parked queries whose time is up.
    func unparkLateQueries(of server: HostedServer) {
        for ticket in server.reads.removeExpiredParked(now) { answer(ticket, from: server) }
    }

    /// Checks some parked queries, if that is due.
    func recheckParkedQueries() {
        while budget.hasTime, let flow = rechecks.next(at: now) {
            guard let server = servers[flow: flow] else { continue }
            let began = stopwatch()
            var timer = StepTimer(began: began)
            var woken: [WaitingReads.Ticket] = []
            while let ticket = server.reads.removeParked(checkedBefore: server.applied) {
                if !park(ticket, in: server) { woken.append(ticket) }
                if timer.isOver(by: stopwatch) { break }
            }
            rechecks.charge(endStep(of: server, since: began), to: flow, at: now)
            if server.reads.hasParked(checkedBefore: server.applied) { rechecks.add(flow) }
            for ticket in woken { answer(ticket, from: server) }
        }
    }
}
