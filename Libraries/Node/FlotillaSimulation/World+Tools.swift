import FlotillaStorage

/// Runs offline tools, such as `flotilla doctor`, on a simulated host's disk.
extension World {
    /// The result of an offline tool. `@unchecked Sendable` is safe because a simulation and all its tasks run on one
    /// thread.
    private final class Outcome<Value>: @unchecked Sendable {
        var result: Result<Value, StorageError>?
    }

    /// Runs an offline tool on a host's disk, waits until the tool finishes, and closes its files.
    ///
    /// - Returns: The tool's result, or `nil` if the tool does not finish in time.
    func runTool<Value: Sendable>(
        on computer: Computer, _ tool: @escaping @Sendable (AsyncFiles) async throws(StorageError) -> Value
    ) -> Result<Value, StorageError>? {
        let outcome = Outcome<Value>()
        var mount: DiskMount?
        let files = AsyncFiles { handler in
            let made = computer.disk.mount(handler)
            mount = made
            return made
        }
        defer { mount?.end() }
        Task(executorPreference: executor) {
            do throws(StorageError) { outcome.result = .success(try await tool(files)) } catch {
                outcome.result = .failure(error)
            }
        }
        _ = advance(for: Self.healLimit) { outcome.result != nil }
        return outcome.result
    }
}
