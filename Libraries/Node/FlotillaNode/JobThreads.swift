import FlotillaStorage
import Synchronization

/// The threads for file operations that block. Reads have their own, since clients wait for them.
final class JobThreads: Sendable {
    /// For everything except reads.
    let background = BackgroundThread(name: "flotilla-io")
    /// Creates and removes files of the write-ahead log. The whole node waits for these, so they must not wait for a
    /// snapshot.
    let logFiles = BackgroundThread(name: "flotilla-files")
    private let reading = BackgroundThread(name: "flotilla-read")
    private let running = Monitor(0)
    private let identification = Mutex<Task<Void, Never>?>(nil)

    /// Runs a job, and passes the outcome to `then` on the job's thread.
    func run(_ job: StorageJob, by worker: StorageWorker, then: @escaping @Sendable (StorageOutcome) -> Void) {
        let thread = job.isUrgent ? reading : background
        running.withLock { $0 += 1 }
        Task(executorPreference: thread.executor) { [running] in
            then(await worker.run(job))
            running.withLock { $0 -= 1 }
        }
    }

    /// Finds the identity of this process's program (`ProgramIdentity`), and passes it to `then` on a background
    /// thread; `nil` if the system does not reveal it.
    func identifyProgram(then: @escaping @Sendable (UInt64?) -> Void) {
        running.withLock { $0 += 1 }
        let task = Task(executorPreference: background.executor) { [running] in
            then(await ProgramIdentity.find())
            running.withLock { $0 -= 1 }
        }
        identification.withLock { $0 = task }
    }

    /// Runs a short piece of work that may block.
    func runSoon(_ work: @escaping @Sendable () -> Void) {
        running.withLock { $0 += 1 }
        // The other threads may be busy with one file for seconds.
        Task(executorPreference: reading.executor) { [running] in
            work()
            running.withLock { $0 -= 1 }
        }
    }

    /// Waits for all jobs, including suspended ones, which are in no queue, and ends the threads. Blocks. Call it once,
    /// when no more jobs are started.
    func stop() {
        identification.withLock { $0?.cancel() }
        running.wait(until: { $0 == 0 }, then: { _ in })
        background.stop()
        logFiles.stop()
        reading.stop()
    }
}
