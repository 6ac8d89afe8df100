import FlotillaWire
import Synchronization

/// Runs the jobs of each member one at a time, in the order of their arrival. Used for jobs that access the same files.
final class JobTurns: Sendable {
    private typealias Continuation = CheckedContinuation<Void, Never>

    /// The waiting jobs of each member. A member has a list, possibly empty, exactly while one of its jobs is running.
    private let waiting = Mutex<[ServerUID: [Continuation]]>([:])

    /// Runs `job` after all earlier jobs of the same member have finished.
    func run<Value: Sendable>(
        of uid: ServerUID, _ job: () async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        await begin(uid)
        defer { end(uid) }
        return try await job()
    }

    private func begin(_ uid: ServerUID) async {
        await withCheckedContinuation { (continuation: Continuation) in
            let mustWait = waiting.withLock { waiting in
                guard waiting[uid] != nil else {
                    waiting[uid] = []
                    return false
                }
                waiting[uid]?.append(continuation)
                return true
            }
            if !mustWait { continuation.resume() }
        }
    }

    private func end(_ uid: ServerUID) {
        let next: Continuation? = waiting.withLock { waiting in
            guard let first = waiting[uid]?.first else {
                waiting[uid] = nil
                return nil
            }
            waiting[uid]?.removeFirst()
            return first
        }
        next?.resume()
    }
}
