import Flotilla
import Synchronization

/// A call that can wait indefinitely, such as a watch or a lock. The call's `Tenant` fails it when the gateway stops,
/// the client loses its permission, or a required leader is missing.
final class WaitingCall: Sendable {
    let head: CallHead
    let caller: EtcdClient
    private let failed = Signal()
    private let failure = Mutex<EtcdError?>(nil)

    init(_ head: CallHead, of caller: EtcdClient) { (self.head, self.caller) = (head, caller) }

    /// Interrupts the call, and makes it fail with `error`.
    func fail(with error: EtcdError) {
        failure.withLock { $0 = $0 ?? error }
        failed.raise()
    }

    /// Runs the call until it returns or `fail` is called.
    func run<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try caller.tenant.add(self)
        defer { caller.tenant.remove(self) }
        return try await race(body) { [self] in
            await failed.wait()
            return failure.withLock { $0 } ?? .canceled
        }
    }
}

/// Runs `work`, and cancels it if `interruption` returns an error first. If the work succeeds despite the cancellation,
/// its result is returned, because the work may have acquired a lock.
func race<Value: Sendable>(
    _ work: @escaping @Sendable () async throws -> Value, interruption: @escaping @Sendable () async throws -> EtcdError
) async throws -> Value {
    try await withThrowingTaskGroup(of: Value.self) { group in
        group.addTask(operation: work)
        group.addTask { throw try await interruption() }
        let first = await group.nextResult() ?? .failure(EtcdError.canceled)
        group.cancelAll()
        if case .success(let value)? = await group.nextResult() { return value }
        return try first.get()
    }
}
