/// Wakes one task. It remembers a `raise` for which nobody was waiting.
struct Signal: Sendable {
    private let ends = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    func raise() { ends.continuation.yield() }

    /// - Returns: `false` if this task, or an earlier one, was cancelled while it waited.
    @discardableResult
    func wait() async -> Bool {
        for await _ in ends.stream { return true }
        return false
    }
}
