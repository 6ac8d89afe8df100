import FlotillaStorage

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The disk of one simulated host. The disk outlives the processes that mount it.
///
/// Every operation completes after a random delay, so concurrent operations complete in any order. An operation takes
/// effect when it completes. File contents and directory entries are stored twice: as readers see them, and as a power
/// failure would leave them.
///
/// `@unchecked Sendable` is safe because a simulation runs on one thread.
package final class SimulatedDisk: @unchecked Sendable {
    let scheduler: Scheduler
    var random: Randomness
    let settings: DiskSettings

    var names = DiskNames()
    var handles: [Int32: DiskHandle] = [:]
    /// The open files on which a write or an fsync has failed. The results of later writes and fsyncs on these files
    /// cannot be trusted.
    private var poisoned: Set<Int32> = []
    /// The operations in flight. Iterate over them in the order of their numbers, to stay deterministic.
    var jobs: [Int: DiskJob] = [:]
    private var lastJob = 0
    private var lastFile = 0
    private var lastHandle: Int32 = 2
    private var lastMount = 0
    private var living: Set<Int> = []

    /// The one-shot faults that will make the next fsync, write or read fail.
    var planned = PlannedFaults()
    /// The transient faults that currently affect members' segment and snapshot files.
    package var troubles = FileTroubles()
    /// The random stream that selects the operations that `troubles` affects. It is separate so that the disk's other
    /// draws do not change.
    var troubleRandom: Randomness
    /// For each file that has had a random read failure, the time until which its reads are exempt from further random
    /// failures.
    var sparedUntil: [String: UInt64] = [:]
    private var stalledUntil: UInt64 = 0
    /// The operations held back by `standStill`; `nil` while the disk is running.
    private var halted: [Int]?

    /// The faults that have happened so far.
    package internal(set) var counts = DiskFaultCounts()
    /// How many operations have taken effect.
    package internal(set) var operations = 0
    /// Called before each operation takes effect, with the operation's sequence number, starting at 1. The closure may
    /// terminate processes or cut the power, in which case chance decides whether the operation takes effect.
    package var crashPoint: ((Int, FileOperation) -> Void)?
    /// Called with a description of the operation when a process writes or syncs an open file on which an earlier write
    /// or fsync has failed.
    package var mistrust: ((String) -> Void)?
    /// Whether the disk is full, so that nothing can be created and no file can grow. Existing data can still be
    /// overwritten, unless the disk copies on write.
    package var isFull = false { didSet { sparedBytes = 0 } }
    /// The size of the disk; `nil` for a disk without a limit.
    var capacityBytes: Int?
    var usedBytes: Int { names.files.reduce(0) { $0 + $1.file.cached.count } }
    /// The number of bytes that have been freed since the disk became full and have not been reused.
    var sparedBytes = 0
    /// How many times slower than usual the disk is.
    package var slowness: UInt64 = 1 { didSet { if slowness > 1 { hasBeenSlow = true } } }
    /// Whether the disk was ever slowed down or stalled.
    private(set) var hasBeenSlow = false

    /// Creates an empty disk that contains only the root directory.
    package init(scheduler: Scheduler, random: Randomness, settings: DiskSettings = DiskSettings()) {
        self.scheduler = scheduler
        self.random = random
        self.settings = settings
        var copy = random
        troubleRandom = .of("file troubles", seed: copy.bits())
    }

    /// Returns a handle through which a process can use the disk. A process may mount the disk more than once.
    ///
    /// - Parameter handler: Receives the completions of operations. The handler is never called from inside `submit`.
    package func mount(_ handler: @escaping FileCompletionHandler) -> DiskMount {
        lastMount += 1
        living.insert(lastMount)
        return DiskMount(self, number: lastMount, handler: handler)
    }

    /// Holds back all completions until `time`.
    package func stall(until time: UInt64) {
        stalledUntil = max(stalledUntil, time)
        counts.stalls += 1
        hasBeenSlow = true
    }

    /// Holds back all completions until `goOn` is called.
    package func standStill() {
        halted = halted ?? []
        counts.stalls += 1
        hasBeenSlow = true
    }

    /// Completes the operations that `standStill` held back.
    package func goOn() {
        let waiting = halted ?? []
        halted = nil
        for number in waiting { plan(number, at: scheduler.now) }
    }

    func makeFile() -> DiskFile {
        lastFile += 1
        return DiskFile(number: lastFile)
    }

    func makeHandle(_ handle: DiskHandle) -> OpenFile {
        lastHandle += 1
        handles[lastHandle] = handle
        return OpenFile(lastHandle)
    }

    /// Marks a mount as closed. Returns `false` if the mount was already closed.
    func endMount(_ mount: Int) -> Bool { living.remove(mount) != nil }

    /// The mounts that are still open, in order of creation.
    var livingMounts: [Int] { living.sorted() }
}

// MARK: - Operations in flight

extension SimulatedDisk {
    func submit(_ operation: FileOperation, token: UInt64, mount: Int, handler: @escaping FileCompletionHandler) {
        var job = DiskJob(
            operation: operation, token: token, mount: mount, handler: handler, submitted: scheduler.now,
            handle: operation.file.flatMap { handles[$0.rawValue] }.flatMap { $0.mount == mount ? $0 : nil })
        guard living.contains(mount) else {
            deliverFailure(of: job)
            return
        }
        if let file = operation.file, operation.changesContents, poisoned.contains(file.rawValue) {
            mistrust?("\(operation.name) of \(job.path), of which an earlier one has failed")
        }
        if let file = job.handle?.file, job.isSync { job.dirty = file.dirty }
        job.lastChange = names.lastChange
        lastJob += 1
        jobs[lastJob] = job
        let time = random.time(settings.duration(of: operation, isDurable: job.isDurableWrite)) * slowness
        plan(lastJob, at: scheduler.now + time + extraTime(for: job))
    }

    private func plan(_ number: Int, at time: UInt64) {
        scheduler.at(time) { [self] in complete(number) }
    }

    private func complete(_ number: Int) {
        guard let job = jobs[number] else { return }
        if halted != nil {
            halted?.append(number)
            return
        }
        if scheduler.now < stalledUntil {
            plan(number, at: stalledUntil)
            return
        }
        operations += 1
        crashPoint?(operations, job.operation)
        // Stop if `crashPoint` has terminated the process, which removes the process's operations.
        guard jobs.removeValue(forKey: number) != nil else { return }
        let result = Result { () throws(DiskError) in try perform(job) }
        if case .failure(let error) = result, error.errno == EIO, job.operation.changesContents,
            let file = job.operation.file
        {
            poisoned.insert(file.rawValue)
        }
        job.handler(job.completion(result, at: scheduler.now))
    }

    /// Fails an operation of a process that has exited, so that the task that awaits the operation does not hang.
    func deliverFailure(of job: DiskJob) {
        let scheduler = self.scheduler
        scheduler.after(1) { job.handler(job.completion(.failure(DiskError(EIO)), at: scheduler.now)) }
    }
}

extension FileOperation {
    /// Whether the operation changes a file's contents or flushes them to disk.
    fileprivate var changesContents: Bool {
        switch self {
        case .write, .zeroFill, .writeOut, .syncData, .syncAll: true
        case .open, .close, .read, .lock, .syncDirectory, .rename, .remove, .list, .makeDirectory,
            .removeDirectory, .size, .room:
            false
        }
    }

    /// The open file that the operation uses, or `nil` if the operation takes a path.
    fileprivate var file: OpenFile? {
        switch self {
        case .close(let file), .read(let file, _, _, _), .write(let file, _, _, _), .zeroFill(let file, _),
            .writeOut(let file, _, _), .syncData(let file), .syncAll(let file), .lock(let file):
            file
        case .open, .syncDirectory, .rename, .remove, .list, .makeDirectory, .removeDirectory, .size, .room: nil
        }
    }
}

// MARK: - Inspection by tests

extension SimulatedDisk {
    /// Returns the contents of a file as a reader sees them, or `nil` if the file does not exist.
    package func contents(_ path: String) -> [UInt8]? { file(at: path)?.cached }

    /// Returns the durable contents of a visible file, even if its name is not durable; `nil` if there is no file.
    package func durableContents(_ path: String) -> [UInt8]? { file(at: path)?.durable }

    /// Returns whether the directory entry at `path` would survive a power failure that loses all unsynced changes.
    package func isDurable(_ path: String) -> Bool { names.durableEntry(path) != nil }

    /// Returns whether a file or directory exists at `path`.
    package func exists(_ path: String) -> Bool { names[path] != nil }

    /// The names in a directory in ascending order.
    package func names(in directory: String) -> [String] { names.names(in: directory) }

    /// The file at a path.
    func file(at path: String) -> DiskFile? {
        if case .file(let file) = names[path] { file } else { nil }
    }
}
