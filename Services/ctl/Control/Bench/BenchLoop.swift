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

/// A closed loop on the event loop: whenever an operation ends, the pipeline's handler submits the next. With a pace, a
/// timer submits each operation as soon as it is due.
final class BenchLoop<Work: BenchWork>: BenchLane {
    fileprivate struct State {
        var work: Work
        var ledger: BenchLedger
        /// One for each cluster. A correlation uses the pipeline at the index `correlation % pipelines.count`.
        var pipelines: [Pipeline<Work.Machine>] = []
        var done: CheckedContinuation<Void, Never>?
    }

    private let clusters: [ClusterClient<Work.Machine>]
    private let eventLoop: any EventLoop
    private let state: Mutex<State>

    /// - Parameter clusters: at least one, all from the same client.
    init(_ clusters: [ClusterClient<Work.Machine>], _ work: Work, pace: BenchPace?, keepsSamples: Bool) {
        self.clusters = clusters
        eventLoop = clusters[0].client.eventLoop
        state = Mutex(State(work: work, ledger: BenchLedger(pace: pace, keepsSamples: keepsSamples)))
    }

    func run(_ inFlight: Int, _ window: Range<NIODeadline>) async -> BenchTally {
        let work = state.withLock { $0.work }
        let pipelines = clusters.map { work.open($0) { [self] batch in receive(batch) } }
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            // Start on the event loop, like all later submissions, so that the first operations share a frame.
            eventLoop.execute { [self] in
                let submitted = state.withLock { state in
                    state.pipelines = pipelines
                    state.done = done
                    // Group the correlations by cluster, so that the first commands of each share a frame.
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
            return state.removeWaiterIfDone(now)
        }
        done?.resume()
    }

    /// Submits the operations that have become due, repeatedly until the window ends.
    ///
    /// - Parameter last: when operations were last submitted. Those that found no room then are submitted when an
    ///   answer arrives. If many lanes retried all the time, their event loop would never read that answer.
    private func tick(after last: NIODeadline) {
        guard let next = state.withLock({ $0.ledger.pace?.next(after: last) }) else { return }
        // At high rates the event loop needs time for other work between two ticks.
        eventLoop.scheduleTask(deadline: max(next, .now() + .microseconds(100))) { [self] in
            let now = NIODeadline.now()
            let isOver = state.withLock { $0.ledger.window.upperBound <= now }
            let done = state.withLock { state in
                state.submitReady(now)
                return state.removeWaiterIfDone(now)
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
        let due = ledger.removeDue(now)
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

    /// Returns the longest prefix of `due` that goes to one cluster. The correlations that one batch of notifications
    /// has freed all go to the same cluster.
    private func firstOfOnePipeline(_ due: ArraySlice<UInt64>) -> [UInt64] {
        guard pipelines.count > 1, let first = due.first.map(place(of:)) else { return Array(due) }
        return Array(due.prefix { place(of: $0) == first })
    }

    private func place(of correlation: UInt64) -> Int { Int(correlation) % pipelines.count }

    /// Removes and returns the continuation that waits for the end of the run. Returns `nil` until the run has ended.
    fileprivate mutating func removeWaiterIfDone(_ now: NIODeadline) -> CheckedContinuation<Void, Never>? {
        guard ledger.isOver(now) else { return nil }
        defer { done = nil }
        return done
    }
}
