import FlotillaWire
import NIOCore
import Synchronization

/// Gives other code in the process access to a running node.
final class NodeHandle: Sendable {
    /// What that code needs.
    struct Running: Sendable {
        var address: NodeAddress
        var loop: any EventLoop
        var runtime: NIOLoopBoundBox<NodeRuntime?>
    }

    private enum Phase: Sendable {
        /// The node does not serve yet.
        case starting
        case running(Running)
        /// The node has ended, for this reason.
        case ended(any Error)
    }

    private struct State: Sendable {
        var phase = Phase.starting
        /// The callers of `address()` that wait until the node serves.
        var waiters: [UInt64: CheckedContinuation<NodeAddress, any Error>] = [:]
        var lastWaiter: UInt64 = 0
    }

    private let state = Mutex(State())

    /// The node serves from now on.
    func setRunning(_ running: Running) {
        for waiter in change(to: .running(running)) { waiter.resume(returning: running.address) }
    }

    /// The node is being started, perhaps again. Callers wait from now on.
    func setStarting() { state.withLock { $0.phase = .starting } }

    /// The node accepts no more closures. Must be called before the event loop ends.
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

    /// The address that the node listens on. Waits until it serves.
    ///
    /// - Throws: why the node has ended; `CancellationError`.
    func address() async throws -> NodeAddress {
        let number = state.withLock { state in
            state.lastWaiter += 1
            return state.lastWaiter
        }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                if let known = addWaiter(continuation, as: number) { continuation.resume(with: known) }
                // If the task was cancelled earlier, the cancellation handler has not found the waiter.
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

    /// Runs a closure on the node's event loop.
    ///
    /// - Returns: why it is not run; `nil` if it is.
    func execute(_ body: @escaping @Sendable (NodeRuntime) -> Void) -> (any Error)? {
        // Inside the lock, so that the loop can't end in between: `setEnded` is called before that.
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
