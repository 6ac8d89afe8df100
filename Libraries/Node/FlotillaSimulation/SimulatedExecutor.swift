import DequeModule

/// A task executor that runs jobs one at a time, on the thread that drives the simulation.
///
/// `@unchecked Sendable` is safe because a simulation runs on one thread, and only the simulation's events enqueue
/// jobs.
package final class SimulatedExecutor: TaskExecutor, @unchecked Sendable {
    private var waiting: Deque<UnownedJob> = []
    private var isDraining = false
    /// Called when a job is enqueued while no job is running, so that the simulation can schedule a `drain`.
    package var onEnqueue: (() -> Void)?

    /// Creates an executor with an empty queue.
    package init() {}

    /// Queues a job for the next `drain`.
    package func enqueue(_ job: consuming ExecutorJob) {
        waiting.append(UnownedJob(job))
        if !isDraining { onEnqueue?() }
    }

    /// Runs all queued jobs in order, including those that are enqueued meanwhile.
    package func drain() {
        guard !isDraining else { return }
        isDraining = true
        defer { isDraining = false }
        while let job = waiting.popFirst() { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }
}
