import FlotillaStorage
import Synchronization

/// The threads that perform blocking file operations. Reads have a separate thread, because clients are waiting for
/// them.
final class JobThreads: Sendable {
    /// The thread for all storage jobs that have no thread of their own.
    let background = BackgroundThread(name: "flotilla-io")
    /// The thread that creates and removes files of the write-ahead log. The whole node depends on these operations, so
    /// they must not queue behind a snapshot.
    let logFiles = BackgroundThread(name: "flotilla-files")
    private let reading = BackgroundThread(name: "flotilla-read")
    /// The thread that encodes states for snapshots and checksums, so that a flush does not wait for the encoding. The
    /// thread needs normal priority: on a busy host, a slower snapshot would hold memory and delay a shutdown.
    private let encoding = BackgroundThread(name: "flotilla-encode")
    private let running = Monitor(0)
    private let identification = Mutex<Task<Void, Never>?>(nil)

    /// Runs a job, and passes the outcome to `then` on the job's thread.
    func run(
        _ job: StorageJob, by worker: StorageWorker, code: any MachineCodeRunner = InlineMachineCode(),
        then: @escaping @Sendable (StorageOutcome) -> Void
    ) {
        let thread = job.isUrgent ? reading : job.encodesState ? encoding : background
        running.withLock { $0 += 1 }
        Task(executorPreference: thread.executor) { [running] in
            then(await worker.run(job, code: code))
            running.withLock { $0 -= 1 }
        }
    }

    /// Computes the identity of this process's executable (`ProgramIdentity`) on a background thread, and passes it to
    /// `then` on that thread. The identity is `nil` if the executable cannot be read.
    func identifyProgram(then: @escaping @Sendable (UInt64?) -> Void) {
        running.withLock { $0 += 1 }
        let task = Task(executorPreference: background.executor) { [running] in
            then(await ProgramIdentity.find())
            running.withLock { $0 -= 1 }
        }
        identification.withLock { $0 = task }
    }

    /// Runs a short, possibly blocking closure on a background thread.
    func runSoon(_ work: @escaping @Sendable () -> Void) {
        running.withLock { $0 += 1 }
        // Use the reading thread, because the other threads can be busy with a single file for seconds.
        Task(executorPreference: reading.executor) { [running] in
            work()
            running.withLock { $0 -= 1 }
        }
    }

    /// Blocks until all jobs have finished, including suspended jobs that are in no thread's queue, and then stops the
    /// threads. Call this method once, after the last job has been started.
    func stop() {
        identification.withLock { $0?.cancel() }
        running.wait(until: { $0 == 0 }, then: { _ in })
        background.stop()
        logFiles.stop()
        reading.stop()
        encoding.stop()
    }
}
