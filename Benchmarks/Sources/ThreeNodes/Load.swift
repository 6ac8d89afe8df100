/// Calls `call` repeatedly in each of `tasks` tasks, and returns how many calls were answered.
package func keepBusy(
    _ tasks: Int, until end: ContinuousClock.Instant, _ call: @escaping @Sendable () async throws -> Void
) async throws -> Int {
    try await withThrowingTaskGroup(of: Int.self) { group in
        for _ in 0..<tasks {
            group.addTask {
                var done = 0
                while ContinuousClock.now < end {
                    try await call()
                    done += 1
                }
                return done
            }
        }
        return try await group.reduce(0, +)
    }
}
