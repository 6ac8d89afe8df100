import FlotillaStorage
import Synchronization

/// Computes a value that identifies this process's executable. Members are checked for divergence only if their nodes
/// run the same executable.
enum ProgramIdentity {
    /// The cached identity, which is slow to compute and is the same for all nodes in the process.
    private static let known = Mutex<UInt64?>(nil)

    /// Returns the identity of the executable, reading the executable only if the identity is not cached yet.
    ///
    /// - Returns: The identity, or `nil` if the executable cannot be read or the task was cancelled.
    static func find() async -> UInt64? {
        if let identity = known.withLock({ $0 }) { return identity }
        // Ignore errors. Without an identity, the node still works, but its members are not checked for divergence.
        guard let identity = try? await AsyncFiles().identityOfProgram() else { return nil }
        known.withLock { $0 = identity }
        return identity
    }
}
