import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The stores that this process is running or starting. Each data directory has at most one store.
enum RunningStores {
    private static let tasks = Mutex<[String: Task<StoreNode, any Error>]>([:])

    /// Starts a store, unless a store is already running or starting in the same directory.
    ///
    /// - Returns: The task that starts the store, and whether this call created the task.
    static func claim(
        _ place: String, _ start: @escaping @Sendable () async throws -> StoreNode
    ) -> (starting: Task<StoreNode, any Error>, isOwn: Bool) {
        tasks.withLock { tasks in
            if let known = tasks[place] { return (known, false) }
            let task = Task { try await start() }
            tasks[place] = task
            return (task, true)
        }
    }

    /// Releases the claim on a directory. Call this once for each started store, after the store's node has stopped.
    static func leave(_ place: String) { tasks.withLock { $0[place] = nil } }

    /// The canonical path of a directory, which does not have to exist yet.
    static func place(of path: String) -> String {
        if let resolved = realpath(path, nil) {
            defer { free(resolved) }
            return String(cString: resolved)
        }
        let parts = path.split(separator: "/")
        // Stop the recursion at ".", which `realpath` cannot resolve if the current directory has been deleted.
        guard let last = parts.last, path != "." else { return path }
        let parent = parts.dropLast().joined(separator: "/")
        let above = place(of: path.hasPrefix("/") ? "/\(parent)" : parent.isEmpty ? "." : parent)
        return above == "/" ? "/\(last)" : "\(above)/\(last)"
    }
}
