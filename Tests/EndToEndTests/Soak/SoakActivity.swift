/// Work of one kind that several tasks do. A check asks whether any of it has overlapped with a command.
@MainActor final class SoakActivity {
    /// The numbers of the pieces of work that are under way.
    private(set) var running: Set<Int> = []
    private var begun = 0

    var isIdle: Bool { running.isEmpty }

    /// A value for `wasIdle(since:)`; `nil` while work is under way.
    var mark: Int? { isIdle ? begun : nil }

    /// Whether no work was under way at the mark, and none has begun since.
    func wasIdle(since mark: Int?) -> Bool { mark == begun }

    func perform<Value>(_ work: @MainActor () async throws -> Value) async rethrows -> Value {
        begun += 1
        let number = begun
        running.insert(number)
        defer { running.remove(number) }
        return try await work()
    }
}
