/// A dedicated thread for tasks that perform blocking file operations.
///
/// To run a task on the thread, set `executor` as the task's executor preference.
package final class BackgroundThread: Sendable {
    /// Runs jobs on the thread, oldest first.
    private final class Executor: TaskExecutor {
        struct State: Sendable {
            var jobs: [UnownedJob] = []
            var stopping = false
        }

        let monitor = Monitor(State())

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            monitor.withLock { $0.jobs.append(job) }
        }

        func run() {
            while true {
                let (jobs, stopping) = monitor.wait(until: { !$0.jobs.isEmpty || $0.stopping }) { state in
                    defer { state.jobs.removeAll(keepingCapacity: true) }
                    return (state.jobs, state.stopping)
                }
                if jobs.isEmpty, stopping { return }
                for job in jobs { job.runSynchronously(on: asUnownedTaskExecutor()) }
            }
        }
    }

    private let own: Executor
    private let thread: DedicatedThread

    /// The executor for tasks that must run on the thread.
    package var executor: any TaskExecutor { own }

    /// Starts the thread. The operating system keeps at most 15 bytes of `name`.
    package init(name: String) {
        let own = Executor()
        self.own = own
        thread = DedicatedThread(name: name) { own.run() }
    }

    /// Blocks until the thread has run all queued jobs and exited.
    ///
    /// Call this method once, from another thread, and only when the remaining tasks wait for nothing except file
    /// operations.
    package func stop() {
        own.monitor.withLock { $0.stopping = true }
        thread.join()
    }
}
