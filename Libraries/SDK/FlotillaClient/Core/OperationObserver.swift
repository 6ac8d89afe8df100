import FlotillaWire

/// Observes the commands and queries that tasks await, for tracing and metrics. Operations of pipelines are not
/// observed, to keep pipelines fast.
@usableFromInline
package protocol OperationObserver: Sendable {
    /// Called when a command or query begins.
    ///
    /// - Returns: The object to notify when the operation finishes.
    func begin(isQuery: Bool, on cluster: ClusterName) -> any ObservedOperation
}

/// An operation that is being observed.
@usableFromInline
package protocol ObservedOperation: Sendable {
    /// Called once, when the operation has finished.
    ///
    /// - Parameter error: The operation's error, or `nil` on success.
    func end(_ error: (any Error)?)
}
