import FlotillaSimulation
import FlotillaStorage
import Testing

/// A minimal simulation that consists of one disk, a scheduler and an executor.
///
/// `@unchecked Sendable` is safe because the simulation runs on the single thread of its test.
final class DiskWorld: @unchecked Sendable {
    let scheduler = Scheduler()
    let executor = SimulatedExecutor()
    let disk: SimulatedDisk

    init(seed: UInt64 = 1, settings: DiskSettings = DiskSettings()) {
        disk = SimulatedDisk(
            scheduler: scheduler, random: Randomness.of("disk", seed: seed), settings: settings)
        executor.onEnqueue = { [weak self] in self?.planDrain() }
    }

    /// Runs scheduled events until none is left.
    func settle() { while scheduler.step() {} }

    private func planDrain() {
        let executor = self.executor
        scheduler.after(0) { executor.drain() }
    }
}

/// A simulated process that submits operations to a disk, either one at a time or concurrently.
final class DiskProcess {
    let mount: DiskMount
    private let scheduler: Scheduler
    private let queue = CompletionQueue()
    private var arrived: [UInt64: FileCompletion] = [:]
    private var lastToken: UInt64 = 0

    init(_ world: DiskWorld) {
        scheduler = world.scheduler
        let queue = self.queue
        mount = world.disk.mount { queue.add($0) }
    }

    func submit(_ operation: FileOperation) -> UInt64 {
        lastToken += 1
        mount.submit(operation, token: lastToken)
        return lastToken
    }

    /// Returns the completion of an operation, or `nil` if the operation has not completed yet.
    func completion(_ token: UInt64) -> FileCompletion? {
        for completion in queue.take() { arrived[completion.token] = completion }
        return arrived[token]
    }

    /// Runs the simulation until an operation completes, and returns its result.
    func wait(for token: UInt64) throws -> FileValue {
        while true {
            if let completion = completion(token) { return try completion.result.get() }
            try #require(scheduler.step(), "an operation that never completes")
        }
    }

    @discardableResult
    func perform(_ operation: FileOperation) throws -> FileValue { try wait(for: submit(operation)) }

    func open(_ path: String, _ options: OpenOptions = []) throws -> OpenFile {
        guard case .file(let file) = try perform(.open(path: path, options)) else { throw Unexpected() }
        return file
    }

    func write(_ file: OpenFile, at offset: UInt64 = 0, _ bytes: [UInt8]) throws {
        try perform(.write(file, at: offset, count: bytes.count, from: Self.memory(bytes)))
    }

    func read(_ file: OpenFile, at offset: UInt64 = 0, count: Int) throws -> [UInt8] {
        let memory = AlignedMemory(capacity: count)
        guard case .count(let got) = try perform(.read(file, at: offset, count: count, into: memory)) else {
            throw Unexpected()
        }
        return Array(memory.bytes[..<got])
    }

    /// Performs an operation and returns the `errno` with which it fails, or `nil` if it succeeds.
    func failure(_ operation: FileOperation) throws -> Int32? {
        do {
            try perform(operation)
            return nil
        } catch let error as FileSystemError {
            return error.errno
        }
    }

    /// Creates a file with the given contents, and syncs both the file and the root directory.
    func makeDurable(_ path: String, _ bytes: [UInt8], _ options: OpenOptions = []) throws -> OpenFile {
        let file = try open(path, [.write, .createNew, options])
        try write(file, bytes)
        try perform(.syncAll(file))
        try perform(.syncDirectory(path: "/"))
        return file
    }

    static func memory(_ bytes: [UInt8]) -> AlignedMemory {
        let memory = AlignedMemory(capacity: bytes.count)
        memory.base.copyMemory(from: bytes, byteCount: bytes.count)
        return memory
    }

    struct Unexpected: Error {}
}

/// Returns `count` bytes that all have the same value.
func bytes(_ value: UInt8, _ count: Int) -> [UInt8] { [UInt8](repeating: value, count: count) }
