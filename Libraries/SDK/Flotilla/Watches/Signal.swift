/// Wakes one task. It remembers a `raise` for which nobody was waiting.
package struct Signal: Sendable {
    private let ends = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    package init() {}

    package func raise() { ends.continuation.yield() }

    /// - Returns: `false` if this task, or an earlier one, was cancelled while it waited.
    @discardableResult
    package func wait() async -> Bool {
        for await _ in ends.stream { return true }
        return false
    }
}
