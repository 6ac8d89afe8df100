import FlotillaClient
import FlotillaWire

/// Administrative calls with the label `force:`, which matches the command line's `--force`.
extension FlotillaClient {
    /// Finishes an upgrade. This is another name for `finishUpgrade(isForced:timeout:)`.
    @discardableResult
    public func finishUpgrade(
        force: Bool, timeout: Duration? = nil
    ) async throws -> (approved: [Approval], leftOut: [String]) {
        try await finishUpgrade(isForced: force, timeout: timeout)
    }

    /// Removes a node from the fleet. This is another name for `forgetNode(_:isForced:timeout:)`.
    @discardableResult
    public func forgetNode(_ name: NodeName, force: Bool, timeout: Duration? = nil) async throws -> [SilentNode] {
        try await forgetNode(name, isForced: force, timeout: timeout)
    }

    /// Frees the name of a lost cluster. This is another name for `forgetCluster(_:isForced:timeout:)`.
    public func forgetCluster(_ name: ClusterName, force: Bool, timeout: Duration? = nil) async throws {
        try await forgetCluster(name, isForced: force, timeout: timeout)
    }
}
