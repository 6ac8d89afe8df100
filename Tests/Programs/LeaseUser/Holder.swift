import Flotilla
import ServiceLifecycle

/// Competes for three locks. Holds `elected` and `kept` until it loses them, and releases `brief` after a short time.
///
/// Records the events `begins` and `ends` around the work, and then `returned` or `lost`. Each event includes the
/// lock's name and fencing token.
struct Holder: Service {
    let locks: ClusterClient<Locks>
    let events: EventFile

    func run() async throws {
        events.add("ready")
        try await locks.lead("elected") { token in
            await work(under: "elected", token, for: nil)
            // `work` returns only when it is cancelled, which is the only way in which `lead` reports a lost lock.
            events.add("lost elected \(token)")
            try Task.checkCancellation()
        }
    }

    /// Calls `withLock` in three tasks until the client is shut down.
    func acquireLocks() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await acquireRepeatedly("kept", waiting: nil, for: nil) }
            group.addTask { try await acquireRepeatedly("brief", waiting: nil, for: .milliseconds(60)) }
            // About half of this task's calls time out, sometimes at the moment when the lock is granted.
            group.addTask { try await acquireRepeatedly("brief", waiting: .milliseconds(200), for: .milliseconds(20)) }
        }
    }

    private func acquireRepeatedly(_ lock: String, waiting timeout: Duration?, for time: Duration?) async throws {
        while true {
            do {
                let token = try await locks.withLock(lock, waiting: timeout) { token in
                    await work(under: lock, token, for: time)
                    return token
                }
                events.add("returned \(lock) \(token)")
            } catch let lost as LockLost {
                events.add("lost \(lock) \(lost.token)")
            } catch let error as FlotillaError {
                if error.code == .shuttingDown { return }
                if error.code != .timeout { events.add("failed \(lock): \(error)") }
            }
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(Int.random(in: 0...200)))
        }
    }

    /// Simulates work under a lock for `time`, or until the task is cancelled. Does not throw, so that any report of a
    /// lost lock must come from the SDK.
    private func work(under lock: String, _ token: LogIndex, for time: Duration?) async {
        events.add("begins \(lock) \(token)")
        do { try await Task.sleep(for: time ?? .seconds(1_000_000)) } catch {
            // Take 100 ms to stop, as real work would, to check that the lock is held until then. The unstructured task
            // does not inherit the cancellation.
            await Task { try? await Task.sleep(for: .milliseconds(100)) }.value
        }
        events.add("ends \(lock) \(token)")
    }
}
