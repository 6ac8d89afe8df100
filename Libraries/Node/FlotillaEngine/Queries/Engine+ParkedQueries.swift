import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Schedules the rechecking of parked watch queries, which wait for new events, on the members that have applied
/// entries since the last check. All rechecks together get 5% of the event loop's time, so under load one check covers
/// many entries.
struct Rechecks {
    private var flows = FairQueue(headStart: Int(TurnBudget.stepNanoseconds))
    private var pauseEnd = Instant(nanoseconds: 0)

    /// The time at which the next recheck is due, or `nil` if no member needs a recheck.
    var deadline: Instant? { flows.isEmpty ? nil : pauseEnd }

    mutating func add(_ flow: Flow) { flows.wake(flow) }

    mutating func next(at now: Instant) -> Flow? { flows.isEmpty || now < pauseEnd ? nil : flows.next() }

    mutating func charge(_ nanoseconds: UInt64, to flow: Flow, at now: Instant) {
        flows.charge(Int(nanoseconds), to: flow)
        pauseEnd = now + .nanoseconds(20 * min(nanoseconds, TurnBudget.turnNanoseconds))
    }
}

/// Implements long polling for watches. A watch's query is *parked* on the node until the state machine has new events
/// for the watch.
extension Engine {
    /// The time after which a parked watch query is answered even without new events, so that the client's position in
    /// the history keeps advancing.
    private static let parkingTime = Duration.seconds(1)

    /// Parks a watch query until the state machine has new events for it.
    ///
    /// - Returns: `false` if the query was not parked and must be answered now.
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

    /// Answers the parked watch queries whose deadline has passed.
    func unparkLateQueries(of server: HostedServer) {
        for ticket in server.reads.removeExpiredParked(now) { answer(ticket, from: server) }
    }

    /// Checks parked watch queries for new events, as far as the time budget allows, and answers the queries that have
    /// events.
    func recheckParkedQueries() {
        while budget.hasTime, let flow = rechecks.next(at: now) {
            guard let server = servers[flow: flow], !server.isLent else { continue }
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
