import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Tree {
    /// The settings of the tree, with its present limits.
    ///
    /// - Throws: `FlotillaError` with `unsupported` from a node before 0.4; otherwise as `query(_:consistency:timeout:)`.
    public func limits(timeout: Duration? = nil) async throws -> Tree.Settings {
        let reply = try await read(.status, as: "limits", .consistent, timeout)
        guard case .status(let status) = reply.outcome, let limits = status.limits else {
            throw FlotillaError(
                .unsupported, "the leader of \(name) has an earlier release, which does not report limits")
        }
        return limits
    }

    /// Changes limits of the tree while it runs. What is `nil` stays.
    ///
    /// - Parameters:
    ///   - maxBytes: the size above which the tree refuses puts. A tree that is larger keeps its keys.
    ///   - historySeconds: how long history is kept; 0 for no limit. The age of the present history counts from the change.
    ///   - historyBytes: the most bytes of history; 0 if only `maxBytes` bounds it.
    ///   - timeout: bounds the whole call.
    /// - Throws: `FlotillaError` with `invalidArgument` for a limit that no tree can have; `unsupported` while the node of a
    ///   member has a release before 0.4; otherwise as `process(_:timeout:)`.
    public func changeLimits(
        maxBytes: Int? = nil, historySeconds: Int? = nil, historyBytes: Int? = nil, timeout: Duration? = nil
    ) async throws {
        do {
            let changes = try Tree.LimitChanges(
                maxBytes: maxBytes, historySeconds: historySeconds, historyBytes: historyBytes)
            _ = try await observed(as: "changeLimits").process(item: item(of: changes.encode), timeout: timeout)
        } catch let error as WireError {
            throw FlotillaError(.invalidArgument, error.message)
        } catch let error as FlotillaError where error.code == .malformed {
            throw FlotillaError(.unsupported, "the leader of \(name) has an earlier release, which can't change limits")
        }
    }
}
