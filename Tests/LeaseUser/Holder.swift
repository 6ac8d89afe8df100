import Flotilla
import ServiceLifecycle

/// Competes for three locks. It keeps `elected` and `kept` until it loses them, and gives `brief` back soon.
///
/// Its events are `begins` and `ends` around the work, and then `returned` or `lost`. Each names lock and token.
struct Holder: Service {
    let locks: ClusterClient<Locks>
    let events: EventFile

    func run() async throws {
        events.add("ready")
        try await locks.lead("elected") { token in
            await work(under: "elected", token, for: nil)
            // `lead` tells of a loss only by cancellation.
            events.add("lost elected \(token)")
            try Task.checkCancellation()
        }
    }

    /// Calls `withLock` in three tasks until the client is shut down.
    func acquireLocks() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await acquireRepeatedly("kept", waiting: nil, for: nil) }
            group.addTask { try await acquireRepeatedly("brief", waiting: nil, for: .milliseconds(60)) }
            // About every second call of this task gives up, sometimes in the moment of its grant.
            group.addTask { try await acquireRepeatedly("brief", waiting: .milliseconds(200), for: .milliseconds(20)) }
        }
    }

    private func acquireRepeatedly(_ lock: String, waiting patience: Duration?, for time: Duration?) async throws {
        while true {
            do {
                let token = try await locks.withLock(lock, waiting: patience) { token in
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

    /// Works for a time, or until the task is cancelled. It doesn't throw, so only the SDK can report a loss.
    private func work(under lock: String, _ token: LogIndex, for time: Duration?) async {
        events.add("begins \(lock) \(token)")
        do { try await Task.sleep(for: time ?? .seconds(1_000_000)) } catch {
            // Real work needs a moment to stop, and the lock must last that long. Nobody cancels this task.
            await Task { try? await Task.sleep(for: .milliseconds(100)) }.value
        }
        events.add("ends \(lock) \(token)")
    }
}
