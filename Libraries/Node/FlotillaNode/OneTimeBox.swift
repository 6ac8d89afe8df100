import Synchronization

/// Passes a value that is not `Sendable` from one thread to another.
final class OneTimeBox<Value>: Sendable {
    private let value: Mutex<Value?>

    init(_ value: consuming sending Value) { self.value = Mutex(value) }

    /// Removes and returns the value. Later calls return `nil`.
    func remove() -> sending Value? { value.withLock { $0.take() } }
}
