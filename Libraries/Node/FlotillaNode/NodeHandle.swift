import FlotillaWire
import NIOCore
import Synchronization

/// Gives other code in the process access to a running node.
final class NodeHandle: Sendable {
    /// The address, event loop and runtime of a running node.
    struct Running: Sendable {
        var address: NodeAddress
        var loop: any EventLoop
        var runtime: NIOLoopBoundBox<NodeRuntime?>
    }

    private enum Phase: Sendable {
        /// The node is not accepting requests yet.
        case starting
        case running(Running)
        /// The node has stopped or failed with this error.
        case ended(any Error)
    }

    private struct State: Sendable {
        var phase = Phase.starting
        /// The callers of `address()` that are waiting for the node to start.
        var waiters: [UInt64: CheckedContinuation<NodeAddress, any Error>] = [:]
        var lastWaiter: UInt64 = 0
    }

    private let state = Mutex(State())

    /// Records that the node is running, and resumes the callers that are waiting for its address.
    func setRunning(_ running: Running) {
        for waiter in change(to: .running(running)) { waiter.resume(returning: running.address) }
    }

    /// Records that the node is starting or restarting, so that `address()` waits instead of throwing.
    func setStarting() { state.withLock { $0.phase = .starting } }

    /// Records that the node has stopped, so that `execute` and `address()` fail with `reason`. Must be called before
    /// the event loop shuts down.
    func setEnded(_ reason: any Error) {
        for waiter in change(to: .ended(reason)) { waiter.resume(throwing: reason) }
    }

    private func change(to phase: Phase) -> [CheckedContinuation<NodeAddress, any Error>] {
        state.withLock { state in
            state.phase = phase
            defer { state.waiters = [:] }
            return state.waiters.sorted { $0.key < $1.key }.map(\.value)
        }
    }

    /// Waits until the node is running, and returns the address that it listens on.
    ///
    /// - Throws: The error with which the node stopped, or `CancellationError`.
    func address() async throws -> NodeAddress {
        let number = state.withLock { state in
            state.lastWaiter += 1
            return state.lastWaiter
        }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                if let known = addWaiter(continuation, as: number) { continuation.resume(with: known) }
                // If the task was cancelled before the waiter was registered above, the cancellation handler has
                // already run without finding the waiter, so cancel the waiter here.
                if Task.isCancelled { cancelWaiter(number) }
            }
        } onCancel: {
            cancelWaiter(number)
        }
    }

    private func addWaiter(
        _ waiter: CheckedContinuation<NodeAddress, any Error>, as number: UInt64
    ) -> Result<NodeAddress, any Error>? {
        state.withLock { state in
            switch state.phase {
            case .running(let running): return .success(running.address)
            case .ended(let reason): return .failure(reason)
            case .starting:
                state.waiters[number] = waiter
                return nil
            }
        }
    }

    private func cancelWaiter(_ number: UInt64) {
        state.withLock { $0.waiters.removeValue(forKey: number) }?.resume(throwing: CancellationError())
    }

    /// Schedules a closure on the node's event loop.
    ///
    /// - Returns: `nil` if the closure was scheduled, or an error if the node is not running.
    func execute(_ body: @escaping @Sendable (NodeRuntime) -> Void) -> (any Error)? {
        // Schedule the closure while holding the lock, so that the event loop cannot shut down after the check.
        // `setEnded` takes the same lock before the loop shuts down.
        state.withLock { state in
            switch state.phase {
            case .running(let running):
                running.loop.execute {
                    guard let runtime = running.runtime.value else { preconditionFailure("nobody runs the node") }
                    body(runtime)
                }
                return nil
            case .starting: return FlotillaError(.shuttingDown, "the node is not serving requests yet")
            case .ended(let reason): return reason
            }
        }
    }
}
