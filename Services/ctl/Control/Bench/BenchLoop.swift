import FlotillaClient
import FlotillaMachine
import FlotillaWire
import NIOCore
import Synchronization

/// One connection of a benchmark.
protocol BenchLane: Sendable {
    /// Keeps up to `inFlight` operations in flight until the measurement window ends, and returns the results for that
    /// window.
    func run(_ inFlight: Int, _ window: Range<NIODeadline>) async -> BenchTally
}

/// Generates the load of one benchmark connection, on the connection's event loop. Whenever an operation completes, the
/// pipeline's handler submits the next operation. With `--rate`, a timer submits each operation when it is due.
final class BenchLoop<Work: BenchWork>: BenchLane {
    fileprivate struct State {
        var work: Work
        var ledger: BenchLedger
        /// One pipeline for each cluster. An operation uses the pipeline at the index `correlation % pipelines.count`.
        var pipelines: [Pipeline<Work.Machine>] = []
        var done: CheckedContinuation<Void, Never>?
    }

    private let clusters: [ClusterClient<Work.Machine>]
    private let eventLoop: any EventLoop
    private let state: Mutex<State>

    /// Creates the load generator for one connection.
    ///
    /// - Parameter clusters: the clusters to send operations to. There must be at least one, and all must use the same
    ///   client.
    init(_ clusters: [ClusterClient<Work.Machine>], _ work: Work, pace: BenchPace?, keepsSamples: Bool) {
        self.clusters = clusters
        eventLoop = clusters[0].client.eventLoop
        state = Mutex(State(work: work, ledger: BenchLedger(pace: pace, keepsSamples: keepsSamples)))
    }

    func run(_ inFlight: Int, _ window: Range<NIODeadline>) async -> BenchTally {
        let work = state.withLock { $0.work }
        let pipelines = clusters.map { work.open($0) { [self] batch in receive(batch) } }
        await withCheckedContinuation { (done: CheckedContinuation<Void, Never>) in
            // Submit the first operations on the event loop, like all later operations, so that they are batched into
            // one network frame.
            eventLoop.execute { [self] in
                let submitted = state.withLock { state in
                    state.pipelines = pipelines
                    state.done = done
                    // Group the correlation IDs by cluster, so that each cluster's first commands are batched into one
                    // network frame.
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

    /// Runs the `--rate` timer, which submits operations as they become due until the measurement window ends.
    ///
    /// The timer does not fire again for operations that the in-flight limit has held back. Those operations are
    /// submitted when a response arrives, because many connections that retried continuously would keep their shared
    /// event loop from reading responses.
    ///
    /// - Parameter last: the time at which operations were last submitted.
    private func tick(after last: NIODeadline) {
        guard let next = state.withLock({ $0.ledger.pace?.next(after: last) }) else { return }
        // Wait at least 100 µs between ticks, so that the event loop has time for other work at high rates.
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
    /// Submits the operations that are due, as far as the pipelines accept them.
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

    /// Returns the longest prefix of `due` whose operations go to the same cluster. The correlation IDs that one batch
    /// of results has freed all belong to the same cluster.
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
