import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Returns the status and the metrics of every node in the fleet.
    ///
    /// - Returns: The overviews of the responding nodes, sorted by name, and the nodes that did not respond.
    /// - Throws: `FlotillaError` with the code `unreachable` if no node can be reached in time.
    public func overviews(
        timeout: Duration? = nil
    ) async throws -> (nodes: [NodeOverview], silent: [SilentNode]) {
        let deadline = deadline(timeout)
        let fleet = try await wholeFleet(deadline)
        let answers = await askEach(fleet.connected) { try await self.overview(at: $0, deadline) }
        return (
            answers.compactMap(\.value).sorted { $0.node.name < $1.node.name },
            fleet.silent + answers.compactMap(\.silence)
        )
    }
}
