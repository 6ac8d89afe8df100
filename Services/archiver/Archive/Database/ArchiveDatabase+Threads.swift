import Dispatch
import Foundation
import Synchronization

/// The queues for blocking access to an archive: one for reads and one for writes.
final class ArchiveThreads: Sendable {
    // The queues are serial, because Dispatch gives a serial queue a thread no matter how many other threads are
    // blocked.
    fileprivate let reading = DispatchQueue(label: "flotilla.archive.reading")
    fileprivate let writing = DispatchQueue(label: "flotilla.archive.writing")
    /// The log chunks that wait for the next write transaction, each with the continuation of its caller.
    fileprivate let logs = Mutex<[(log: NewLog, added: CheckedContinuation<Bool, any Error>)]>([])
}

/// Asynchronous access to the archive, on dedicated queues. A commit waits for fsync, and for up to a minute for
/// another writing process. If it blocked Swift's cooperative thread pool, the archiver would stop responding and be
/// considered dead.
extension ArchiveDatabase {
    /// Runs `body` on the read queue, and suspends the task meanwhile.
    func reading<Value: Sendable>(
        _ body: @escaping @Sendable (ArchiveDatabase) throws -> Value
    ) async throws -> Value { try await run(body, on: threads.reading) }

    /// Runs `body` on the write queue, and suspends the task meanwhile. Cancelling the task does not stop the write.
    func writing<Value: Sendable>(
        _ body: @escaping @Sendable (ArchiveDatabase) throws -> Value
    ) async throws -> Value { try await run(body, on: threads.writing) }

    /// Adds a log chunk to the archive. The pending chunks of all clusters are batched into one transaction, so they
    /// share one fsync.
    ///
    /// - Returns: whether the chunk was added. The chunk is skipped if another archiver has stored any of its entries.
    func append(_ log: NewLog) async throws -> Bool {
        try await withCheckedThrowingContinuation { continuation in
            threads.logs.withLock { $0.append((log, continuation)) }
            threads.writing.async {
                let waiting = threads.logs.withLock { exchange(&$0, with: []) }
                guard !waiting.isEmpty else { return }
                let added = Result { try add(waiting.map(\.log), at: .now) }
                for (position, waiter) in waiting.enumerated() { waiter.added.resume(with: added.map { $0[position] }) }
            }
        }
    }

    private func run<Value: Sendable>(
        _ body: @escaping @Sendable (ArchiveDatabase) throws -> Value, on queue: DispatchQueue
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            queue.async { continuation.resume(with: Result { try body(self) }) }
        }
    }
}
