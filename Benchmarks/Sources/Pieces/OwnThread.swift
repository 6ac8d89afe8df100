import Synchronization

/// An executor that runs a task's jobs on the thread that calls `run`. The Swift runtime's threads would add to the
/// measured counts, and do not work under Valgrind.
private final class OwnThread: TaskExecutor {
    private let waiting = Mutex<[UnownedJob]>([])

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        waiting.withLock { $0.append(job) }
    }

    func run() {
        while let job = waiting.withLock({ $0.popLast() }) { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }
}

private final class Outcome<Value: Sendable>: Sendable {
    let value = Mutex<Value?>(nil)
}

/// Runs an asynchronous closure on the current thread, and returns its result. Traps if the closure throws or waits for
/// another thread.
func outcome<Value: Sendable>(of body: @escaping @Sendable () async throws -> Value) -> Value {
    let (executor, outcome) = (OwnThread(), Outcome<Value>())
    Task(executorPreference: executor) {
        do {
            let value = try await body()
            outcome.value.withLock { $0 = value }
        } catch { preconditionFailure("\(error)") }
    }
    executor.run()
    guard let value = outcome.value.withLock({ $0 }) else { preconditionFailure("it waits for another thread") }
    return value
}
