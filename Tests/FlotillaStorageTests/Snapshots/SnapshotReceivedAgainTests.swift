import FlotillaStorage
import FlotillaWire
import NIOCore
import Synchronization
import Testing

/// Tests a snapshot transfer that is abandoned and then restarted before the partial file has been deleted. Both
/// transfers use the same file name.
@Suite struct SnapshotReceivedAgainTests {
    /// An executor that runs jobs on the test's thread, so that the test knows when all jobs are finished or blocked.
    private final class Queue: TaskExecutor {
        private let waiting = Mutex<[UnownedJob]>([])

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            waiting.withLock { $0.append(job) }
        }

        func drain() {
            while let job = waiting.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
                job.runSynchronously(on: asUnownedTaskExecutor())
            }
        }
    }

    /// A file system that can delay one file deletion until the test releases it.
    private final class SlowDisk: FileSystem {
        private enum State {
            case fast
            /// The next file deletion will be delayed until `letGo` is called.
            case armed
            case holding(FileOperation, token: UInt64)
        }
        private let disk: Tagged
        private let state = Mutex(State.fast)

        init(_ disk: MemoryFileSystem) { self.disk = Tagged(disk: disk) }

        func submit(_ operation: FileOperation, token: UInt64) {
            let isHeld = state.withLock { state in
                guard case .armed = state, case .remove = operation else { return false }
                state = .holding(operation, token: token)
                return true
            }
            if !isHeld { disk.submit(operation, token: token) }
        }

        func holdNextRemoval() { state.withLock { $0 = .armed } }

        /// Performs the delayed file deletion.
        ///
        /// - Returns: whether a deletion was waiting.
        func letGo() -> Bool {
            let held = state.withLock { state in
                defer { state = .fast }
                return state
            }
            guard case .holding(let operation, let token) = held else { return false }
            disk.submit(operation, token: token)
            return true
        }
    }

    private let uid = Sample.uid(1)
    private let name = SnapshotName(index: 500, term: 3)
    private let queue = Queue()
    private let disk: SlowDisk
    private let worker: StorageWorker
    private let bytes: ByteBuffer

    init() async throws {
        let sender = try await SnapshotDisk()
        let file = try await sender.write(
            at: name.index.rawValue, term: name.term.rawValue, pieces: Sample.pieces(9_000), live: Sample.live([]))
        bytes = ByteBuffer(bytes: sender.disk.contents(file.path))
        let router = Router(log: CompletionQueue())
        let disk = SlowDisk(MemoryFileSystem(copying: MemoryFileSystem()) { router.route($0) })
        let files = AsyncFiles { handler in
            router.jobs = handler
            return disk
        }
        try await files.durablyMakeDirectory("/data/servers")
        self.disk = disk
        worker = StorageWorker(dataDirectory: "/data", files: files)
    }

    private func start(_ work: StorageJob.Work) -> Task<StorageOutcome, Never> {
        let job = StorageJob(number: 1, server: uid, work: work)
        return Task(executorPreference: queue) { [worker] in await worker.run(job) }
    }

    /// Returns a job that writes the first `count` bytes of the snapshot file.
    private func write(_ count: Int) throws -> StorageJob.Work {
        let part = try #require(bytes.getSlice(at: bytes.readerIndex, length: count))
        return .writeChunk(
            ChunkOrder(
                cluster: Sample.clusterID, snapshot: name, position: .file(offset: 0),
                content: .file(bytes: part, length: UInt64(bytes.readableBytes)), number: 90, salt: 7))
    }

    @Test func `the cleanup of an abandoned transfer does not delete the next transfer's file`() async throws {
        let first = start(try write(4_000))
        queue.drain()
        _ = try await first.value.result.get()

        disk.holdNextRemoval()
        let removal = start(.abandon)
        queue.drain()
        let second = start(try write(bytes.readableBytes))
        queue.drain()
        #expect(disk.letGo())
        queue.drain()
        _ = try await removal.value.result.get()
        guard case .progress(nil) = try await second.value.result.get() else {
            Issue.record("the snapshot is not whole")
            return
        }
        let commit = start(.commit(name))
        queue.drain()
        guard case .committed(let file, _, _) = try await commit.value.result.get() else {
            Issue.record("the snapshot is not there")
            return
        }
        #expect(file.index == name.index)
    }
}
