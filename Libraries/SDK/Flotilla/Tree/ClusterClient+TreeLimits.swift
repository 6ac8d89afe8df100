import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Tree {
    /// Returns the tree's settings, including its current limits.
    ///
    /// - Throws: `FlotillaError`.
    public func limits(timeout: Duration? = nil) async throws -> Tree.Settings {
        let reply = try await read(.status, as: "limits", .consistent, timeout)
        guard case .status(let status) = reply.outcome else {
            throw FlotillaError(.internalError, "the tree \(name) has not reported its limits")
        }
        return status.limits
    }

    /// Changes the limits of a running tree. A `nil` argument leaves that limit unchanged.
    ///
    /// - Parameters:
    ///   - maxBytes: The size above which the tree rejects puts. A larger tree keeps its keys.
    ///   - historySeconds: How long history is retained, or 0 for no limit. Existing history ages from the time of this
    ///     call.
    ///   - historyBytes: The maximum size of the history, or 0 to apply only `maxBytes`.
    ///   - timeout: The time limit for the whole call, or `nil` for the client's timeout.
    /// - Throws: `FlotillaError`, with `invalidArgument` if a limit is out of range, or `unsupported` if the tree
    ///   still runs version 0.
    public func changeLimits(
        maxBytes: Int? = nil, historySeconds: Int? = nil, historyBytes: Int? = nil, timeout: Duration? = nil
    ) async throws {
        do {
            let changes = try Tree.LimitChanges(
                maxBytes: maxBytes, historySeconds: historySeconds, historyBytes: historyBytes)
            _ = try await observed(as: "changeLimits").process(.changeLimits(changes), timeout: timeout)
        } catch let error as WireError {
            throw FlotillaError(.invalidArgument, error.message)
        }
    }
}
