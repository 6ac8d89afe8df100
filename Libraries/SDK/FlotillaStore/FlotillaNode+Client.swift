import FlotillaClient
import FlotillaNode
import FlotillaWire

extension FlotillaNode {
    /// Waits until this node accepts connections, and returns a client that is connected to the node.
    ///
    /// You do not need to know the node's port. The client discovers the other nodes through this node. Call
    /// `shutdown()` on the client when you no longer need it.
    ///
    /// - Parameter configuration: The client's settings. If `home` is `nil`, this node becomes the client's home. If
    ///   `certsDirectory` is `nil`, the client uses the node's certificate.
    /// - Throws: The same errors as `address()` and `FlotillaClient.connect`.
    public func makeClient(
        configuration: ClientConfiguration = ClientConfiguration()
    ) async throws -> FlotillaClient {
        var settings = configuration
        settings.home = settings.home ?? self.configuration.name
        if settings.certsDirectory == nil {
            settings.certsDirectory = self.configuration.certsDirectoryInUse
            settings.takesPlainNodes = self.configuration.takesPlainNodes
        }
        return try await FlotillaClient.connect(to: [try await address()], configuration: settings)
    }
}
