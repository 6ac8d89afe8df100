import NIOCore

/// Starts and ends the holds of the `WakeUpGate`. Used only on the client's event loop.
final class WakeUpHolder {
    /// The fewest results in a frame for which a hold saves more than it costs.
    static let resultsMin = 8
    /// The longest hold, which matters if the resumed tasks are slow or the thread pool is blocked.
    private static let timeout = TimeAmount.milliseconds(1)

    private let submissions: SubmissionQueue
    private let eventLoop: any EventLoop
    private var isTimerSet = false

    init(_ submissions: SubmissionQueue, on eventLoop: any EventLoop) {
        self.submissions = submissions
        self.eventLoop = eventLoop
    }

    /// Starts a hold. Call this method before resuming tasks, and `release(for:)` afterwards.
    func hold() { submissions.holdWakeUps() }

    /// Ends the hold when the tasks that were resumed so far have run.
    func release(for core: ClientCore) {
        // The thread pool runs this task after the resumed tasks.
        Task.detached { [submissions, core = NIOLoopBoundBox(core, eventLoop: eventLoop)] in
            if submissions.releaseWakeUps() { core.eventLoop.execute { core.value.drain() } }
        }
        guard !isTimerSet else { return }
        isTimerSet = true
        eventLoop.assumeIsolated().scheduleTask(in: Self.timeout) {
            self.isTimerSet = false
            if self.submissions.releaseWakeUps() { core.drain() }
        }
    }
}
