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

    /// Also returns after some time. If that ends just as the signal is raised, the next wait may return at once too.
    package func wait(atMost duration: Duration) async {
        let timer = Task {
            try await Task.sleep(for: duration)
            raise()
        }
        defer { timer.cancel() }
        await wait()
    }
}
