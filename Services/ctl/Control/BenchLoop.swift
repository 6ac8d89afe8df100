import FlotillaClient
import FlotillaMachine
import FlotillaWire
import NIOCore
import Synchronization

/// One connection of a benchmark.
protocol BenchLane: Sendable {
    /// Keeps `inFlight` operations open until the window ends, and returns what was counted in it.
    func run(_ inFlight: Int, _ window: Range<NIODeadline>) async -> BenchTally
}

/// A closed loop: the handler of a pipeline submits the next operation for each that has ended, on the event loop. With
/// a pace a timer of the event loop does, as soon as an operation is due.
final class BenchLoop<Work: BenchWork>: BenchLane {
    fileprivate struct State {
        var work: Work
        var ledger: BenchLedger
        /// One for each cluster. A correlation belongs to the one whose place is its remainder.
        var pipelines: [Pipeline<Work.Machine>] = []
        var done: CheckedContinuation<Void, Never>?
    }

    private let clusters: [ClusterClient<Work.Machine>]
    private let eventLoop: any EventLoop
    private let state: Mutex<State>

    /// - Parameter clusters: one or more of the same client.
    init(_ clusters: [ClusterClient<Work.Machine>], _ work: Work, pace: BenchPace?, keepsSamples: Bool) {
        self.clusters = clusters
        eventLoop = clusters[0].client.eventLoop
        state = Mutex(State(work: work, ledger: BenchLedger(pace: pace, keepsSamples: keepsSamples)))
    }

    func run(_ inFlight: Int, _ window: Range<NIODeadline>) async -> BenchTally {
        let work = state.withLock { $0.work }
        let pipelines = clusters.map { work.open($0) { [self] batch in receive(batch) } }
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            // On the event loop like everything later, so that the first operations share a frame.
            eventLoop.execute { [self] in
                let submitted = state.withLock { state in
                    state.pipelines = pipelines
                    state.done = done
                    // Those of one cluster stand together, so that its first commands share a frame.
                    let order = pipelines.indices.flatMap { first in
                        stride(from: first, to: inFlight, by: pipelines.count).map { UInt64($0) }
                    }
                    state.ledger.begin(order, window)
                    let now = NIODeadline.now()
                    state.submitReady(now)
                    return now
                }
                tick(after: submitted)
            }
        }
        return state.withLock { state in
            state.pipelines = []
            return state.ledger.tally
        }
    }

    private func receive(_ batch: NotificationBatch<Work.Machine>) {
        let now = NIODeadline.now()
        let done = state.withLock { state in
            state.work.review(batch, now, in: &state.ledger)
            state.submitReady(now)
            return state.takeDone(now)
        }
        done?.resume()
    }

    /// Submits what has become due, again and again until the window ends.
    ///
    /// - Parameter last: when operations were last submitted. Those that found no room then go when an answer comes. If many
    ///   lanes tried again all the time, their event loop would never read that answer.
    private func tick(after last: NIODeadline) {
        guard let next = state.withLock({ $0.ledger.pace?.next(after: last) }) else { return }
        // At high rates the event loop needs time for other work between two ticks.
        eventLoop.scheduleTask(deadline: max(next, .now() + .microseconds(100))) { [self] in
            let now = NIODeadline.now()
            let isOver = state.withLock { $0.ledger.window.upperBound <= now }
            let done = state.withLock { state in
                state.submitReady(now)
                return state.takeDone(now)
            }
            done?.resume()
            if !isOver { tick(after: now) }
        }
    }
}

extension BenchLoop.State {
    /// Submits the next operation for each that has ended, as far as there is room.
    fileprivate mutating func submitReady(_ now: NIODeadline) {
        guard !pipelines.isEmpty else { return }
        let due = ledger.takeDue(now)
        var accepted = 0
        do throws(FlotillaError) {
            while accepted < due.count {
                let next = firstOfOnePipeline(due[accepted...])
                let taken = try work.submit(next, to: pipelines[place(of: next[0])])
                accepted += taken
                if taken < next.count { break }
            }
            ledger.submitted(accepted, of: due, now)
        } catch {
            ledger.submitted(accepted, of: due, now)
            ledger.stop(error, now)
        }
    }

    /// The first of what is due as far as they go to one cluster. What a batch of notifications made ready does.
    private func firstOfOnePipeline(_ due: ArraySlice<UInt64>) -> [UInt64] {
        guard pipelines.count > 1, let first = due.first.map(place(of:)) else { return Array(due) }
        return Array(due.prefix { place(of: $0) == first })
    }

    private func place(of correlation: UInt64) -> Int { Int(correlation) % pipelines.count }

    /// Whoever waits for the end, once there is nothing more to come.
    fileprivate mutating func takeDone(_ now: NIODeadline) -> CheckedContinuation<Void, Never>? {
        guard ledger.isOver(now) else { return nil }
        defer { done = nil }
        return done
    }
}
