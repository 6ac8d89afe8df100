import FlotillaText
import FlotillaWire

/// Selects the clusters whose members get individual metrics (`--details`).
struct DetailFilter: Sendable {
    private let patterns: [NamePattern]
    /// The maximum number of members that get individual metrics.
    let limit: Int

    /// Creates a filter from a list of name patterns.
    ///
    /// - Parameter pattern: comma-separated cluster names, in which `*` matches any characters; `nil` to match no
    ///   cluster.
    init(pattern: String?, limit: Int) {
        patterns = TypedText.list(pattern ?? "").map { NamePattern($0) }
        self.limit = limit
    }

    /// Returns whether the cluster's name matches one of the patterns.
    func matches(_ cluster: String) -> Bool { patterns.contains { $0.matches(cluster) } }
}
