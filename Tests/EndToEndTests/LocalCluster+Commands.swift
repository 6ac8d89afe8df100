import Testing

/// Helpers that run the `flotilla` command against these nodes.
extension LocalCluster {
    /// Runs a command whose words are separated by spaces.
    ///
    /// - Parameter node: the only endpoint; `nil` for all nodes.
    func command(_ line: String, at node: String? = nil) async throws -> ToolResult {
        let endpoints = node.map { "127.0.0.1:\(self[$0].port)" } ?? endpointList
        return try await flotilla(
            line.split(separator: " ").map(String.init) + ["--timeout", "20"], endpoints: endpoints)
    }

    /// Runs a command, and fails the test unless the command exits with status 0.
    ///
    /// - Returns: the command's standard output.
    @discardableResult
    func must(
        _ line: String, at node: String? = nil, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> String {
        let result = try await command(line, at: node)
        try #require(result.status == 0, "\(line): \(result.error)", sourceLocation: sourceLocation)
        return result.output
    }

    /// The nodes of a cluster's members, in order of their names.
    func memberNodes(of cluster: String) async throws -> [String] {
        try await must("member list --cluster \(cluster)").split(separator: "\n").map {
            String($0.prefix { $0 != "\t" }.dropFirst(cluster.count + 1))
        }.sorted()
    }
}
