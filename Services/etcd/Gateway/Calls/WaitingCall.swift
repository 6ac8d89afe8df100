import Flotilla
import Synchronization

/// A call that may wait for ever, such as a watch or a lock. Its store ends it when it must not go on.
final class WaitingCall: Sendable {
    let head: CallHead
    let caller: EtcdClient
    private let failed = Signal()
    private let failure = Mutex<EtcdError?>(nil)

    init(_ head: CallHead, of caller: EtcdClient) { (self.head, self.caller) = (head, caller) }

    /// Ends the call, whatever it is waiting for.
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

/// Runs work, and cancels it if `interruption` returns first. Work that succeeds all the same counts: it may have taken a lock.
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
