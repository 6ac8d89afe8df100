/// An auto-resetting event that wakes one waiting task. If no task is waiting when `raise` is called, the next `wait`
/// returns immediately.
package struct Signal: Sendable {
    private let ends = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    package init() {}

    package func raise() { ends.continuation.yield() }

    /// Waits until the signal is raised.
    ///
    /// - Returns: `false` if this task, or an earlier task, was cancelled while waiting for this signal.
    @discardableResult
    package func wait() async -> Bool {
        for await _ in ends.stream { return true }
        return false
    }

    /// Waits until the signal is raised or `duration` has passed. If both happen at the same time, the next wait may
    /// also return immediately.
    package func wait(atMost duration: Duration) async {
        let timer = Task {
            try await Task.sleep(for: duration)
            raise()
        }
        defer { timer.cancel() }
        await wait()
    }
}
