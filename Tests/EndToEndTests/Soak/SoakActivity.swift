/// Tracks concurrent operations of one kind, so that a check can tell whether any of them overlapped with a command.
@MainActor final class SoakActivity {
    /// The sequence numbers of the operations in progress.
    private(set) var running: Set<Int> = []
    private var begun = 0

    var isIdle: Bool { running.isEmpty }

    /// A token to pass to `wasIdle(since:)` later; `nil` while an operation is in progress.
    var mark: Int? { isIdle ? begun : nil }

    /// Returns whether no operation was in progress when `mark` was taken, and no operation has begun since.
    func wasIdle(since mark: Int?) -> Bool { mark == begun }

    func perform<Value>(_ work: @MainActor () async throws -> Value) async rethrows -> Value {
        begun += 1
        let number = begun
        running.insert(number)
        defer { running.remove(number) }
        return try await work()
    }
}
