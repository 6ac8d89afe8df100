import FlotillaClient
import FlotillaWire
import ServiceLifecycle

/// Ways to create a client, and the conformance that lets a `ServiceGroup` manage the client's lifetime:
///
/// ```swift
/// let client = try FlotillaClient(to: "10.0.0.1:7401", "10.0.0.2:7401")
/// let services = ServiceGroup(services: [client, server], gracefulShutdownSignals: [.sigterm], logger: logger)
/// ```
extension FlotillaClient: Service {
    /// Creates a client and connects it to a fleet.
    ///
    /// - Parameters:
    ///   - endpoints: The addresses of one or more nodes, as `host:port`. A string can contain several addresses
    ///     separated by commas. The client discovers the other nodes.
    ///   - configuration: The client's timeout, logger and other settings.
    /// - Throws: `NameError` if an address is invalid. `FlotillaError` with `unreachable` if no endpoint responds
    ///   within the timeout, or with `invalidArgument` if a setting is invalid.
    public static func connect(
        to endpoints: String..., configuration: ClientConfiguration = ClientConfiguration()
    ) async throws -> FlotillaClient {
        try await connect(to: addresses(endpoints), configuration: configuration)
    }

    /// Creates a client and connects it to a fleet, given an array of `host:port` addresses.
    @_disfavoredOverload
    public static func connect(
        to endpoints: [String], configuration: ClientConfiguration = ClientConfiguration()
    ) async throws -> FlotillaClient {
        try await connect(to: addresses(endpoints), configuration: configuration)
    }

    /// Creates a client that connects on first use, so that your application can start before the nodes.
    ///
    /// - Parameters:
    ///   - endpoints: The addresses of one or more nodes, as `host:port`.
    ///   - configuration: The client's timeout, logger and other settings.
    /// - Throws: `NameError` if an address is invalid, or `FlotillaError` with `invalidArgument` if a setting is
    ///   invalid.
    public convenience init(
        to endpoints: String..., configuration: ClientConfiguration = ClientConfiguration()
    ) throws {
        try self.init(to: endpoints, configuration: configuration)
    }

    /// Creates a client that connects on first use, given an array of `host:port` addresses.
    public convenience init(to endpoints: [String], configuration: ClientConfiguration = ClientConfiguration()) throws {
        try self.init(endpoints: Self.addresses(endpoints), configuration: configuration)
    }

    /// Waits for a graceful shutdown or for cancellation, and then shuts the client down.
    ///
    /// A `ServiceGroup` stops its services in reverse order, so list the client before the services that use it.
    public func run() async throws {
        // Ignore `CancellationError`, because cancellation is a normal way to stop the service.
        try? await gracefulShutdown()
        await shutdown()
    }

    private static func addresses(_ endpoints: [String]) throws -> [NodeAddress] {
        try endpoints.flatMap { $0.split(separator: ",") }.map { endpoint in
            try NodeAddress(String(endpoint.trimmingPrefix { $0 == " " }))
        }
    }
}
