import CFlotilla
import NIOCore

/// Starts and ends the holds of the `WakeUpGate`. Used only on the client's event loop.
final class WakeUpHolder {
    /// The fewest results in a frame for which a hold saves more than it costs.
    static let resultsMin = 8
    /// The longest hold, which matters if the resumed tasks are slow or the thread pool is blocked.
    static let timeout = TimeAmount.milliseconds(2)

    private let submissions: SubmissionQueue
    private let eventLoop: any EventLoop
    /// The time at which the latest hold must end, or `nil` if no timer is set.
    private var deadline: NIODeadline?

    init(_ submissions: SubmissionQueue, on eventLoop: any EventLoop) {
        self.submissions = submissions
        self.eventLoop = eventLoop
    }

    /// Starts a hold. Call this method before resuming `count` tasks, and `release(for:)` afterwards.
    ///
    /// - Parameter drain: Called if the hold times out while operations wait.
    func hold(for count: Int, orAfterTimeout drain: @escaping () -> Void) {
        guard submissions.holdWakeUps(for: count) else { return }
        let end = eventLoop.now + Self.timeout
        // Most holds end long before the timeout, so consecutive holds share one timer.
        if exchange(&deadline, with: end) == nil { setTimer(at: end, drain) }
    }

    /// Ends the hold when the tasks that were resumed so far have run.
    func release(for core: ClientCore) {
        // The thread pool starts this task after the resumed tasks.
        Task.detached { [submissions, core = NIOLoopBoundBox(core, eventLoop: eventLoop)] in
            // A pool thread that takes a task wakes a second thread, which often preempts the first thread and runs all
            // other tasks. Let the first thread finish, or its operation needs a separate frame and read round.
            if submissions.expectsStragglers { flotilla_yield() }
            if submissions.releaseWakeUps() { core.eventLoop.execute { core.value.drain() } }
        }
    }

    private func setTimer(at time: NIODeadline, _ drain: @escaping () -> Void) {
        eventLoop.assumeIsolated().scheduleTask(deadline: time) { [self] in
            if let deadline, deadline > time { return setTimer(at: deadline, drain) }
            deadline = nil
            if submissions.releaseWakeUps() { drain() }
        }
    }
}
