import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaText
import FlotillaWire
import NIOCore

/// The options shared by all commands that connect to nodes.
struct GlobalOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The nodes to connect to, separated by commas (default: FLOTILLA_ENDPOINTS, or 127.0.0.1:7401).",
            valueName: "host:port,…"))
    var endpoints: [String] = []

    @Option(
        help: ArgumentHelp(
            "The directory with the client's TLS certificate (default: FLOTILLA_CERTS_DIR). Without a "
                + "certificate, connections are not encrypted. See 'flotilla certs'.",
            valueName: "dir"))
    var certsDir: String?

    @Option(
        name: .customLong("timeout"),
        help: ArgumentHelp(
            "How long to wait for each operation (default: 5.0, but different for some commands).",
            valueName: "seconds"))
    var givenTimeout: Double?

    @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
    var output: OutputFormat = .text

    @Option(
        name: .customLong("cluster"),
        help: ArgumentHelp("The cluster to use (default: kv).", valueName: "name"))
    var givenCluster: String?

    @Option(
        name: .customLong("id"),
        help: ArgumentHelp(
            "The cluster ID, if several clusters have the same name (see 'cluster list').", valueName: "id")
    )
    var givenID: String?

    func validate() throws {
        guard timeout > 0, timeout <= 86_400 else {
            throw ValidationError("--timeout \(timeout): must be above 0 and at most 86400 seconds")
        }
        _ = try Self.named(cluster)
        if let endpoints = endpoints.joinedList { _ = try Self.addresses(endpoints) }
        if let givenID, id == nil { throw ValidationError("--id \(givenID): must be 32 hexadecimal digits") }
    }

    /// The name of the selected cluster.
    var cluster: String { givenCluster ?? "kv" }

    /// The cluster ID given with `--id`; `nil` if the cluster is selected by name only.
    var id: ClusterID? { givenID.flatMap { ClusterID($0) } }

    private var timeout: Double { givenTimeout ?? 5 }

    /// The timeout for each operation: the value of `--timeout`, or five seconds.
    var duration: Duration { .milliseconds(Int64((timeout * 1_000).rounded(.up))) }

    /// The timeout if `--timeout` was given, and otherwise `nil`. Used by commands that have a different default.
    var givenDuration: Duration? { givenTimeout.map { _ in duration } }

    /// Returns the validated name of the selected cluster.
    func clusterName() throws -> ClusterName { try Self.named(cluster) }

    /// Returns the names of the clusters that `cluster start --count` creates: `NAME-1` to `NAME-count`. If `count` is
    /// `nil`, returns only the selected cluster's name.
    func clusterNames(_ count: Int?) throws -> [ClusterName] { try Self.names(cluster, count: count) }

    static func names(_ name: String, count: Int?) throws -> [ClusterName] {
        guard let count else { return [try named(name)] }
        return try (1...count).map { try named("\(name)-\($0)") }
    }

    private static func named(_ text: String) throws -> ClusterName {
        do { return try ClusterName(text) } catch { throw ValidationError("--cluster: \(error)") }
    }

    static func addresses(_ text: String) throws -> [NodeAddress] {
        let parts = TypedText.list(text)
        guard !parts.isEmpty else { throw ValidationError("--endpoints: no address is given") }
        do { return try parts.map { try TypedText.address($0) } } catch {
            throw ValidationError("--endpoints: \(error)")
        }
    }

    /// The nodes to connect to, from the option, the environment or the default.
    func addresses(_ context: ControlContext) throws -> [NodeAddress] {
        if let endpoints = endpoints.joinedList { return try Self.addresses(endpoints) }
        guard let text = context.environment["FLOTILLA_ENDPOINTS"], !text.isEmpty else {
            return [NodeAddress(host: "127.0.0.1", port: 7401)]
        }
        do { return try Self.addresses(text) } catch {
            throw ControlFailure(ControlFailure.usage, "FLOTILLA_ENDPOINTS: '\(text)' is not a list of host:port")
        }
    }

    /// The directory of the client's certificate, from the option or the environment; `nil` for plain connections.
    func certsDirectory(_ context: ControlContext) -> String? {
        let text = certsDir ?? context.environment["FLOTILLA_CERTS_DIR"].map { TypedText.word($0) }
        return text?.isEmpty == false ? text : nil
    }

    /// Whether `--endpoints` names a single node on this host, as the health checks of docker-compose.yml and of
    /// Kubernetes do.
    var isHealthCheck: Bool {
        guard endpoints.count == 1, let addresses = try? Self.addresses(endpoints[0]), addresses.count == 1 else {
            return false
        }
        return ["127.0.0.1", "::1", "localhost"].contains(addresses[0].host)
    }

    /// Returns the client configuration that the options specify.
    ///
    /// - Parameter name: the cluster to which `--id` applies; `nil` for the cluster selected by `--cluster`.
    func clientConfiguration(_ context: ControlContext, about name: String? = nil) throws -> ClientConfiguration {
        var configuration = ClientConfiguration()
        configuration.timeout = duration
        configuration.isOperator = context.isOperator
        configuration.certsDirectory = certsDirectory(context)
        if let id { configuration.clusterIDs[try Self.named(name ?? cluster)] = id }
        return configuration
    }

    /// Connects a client, runs `body` with it, and shuts the client down.
    ///
    /// - Parameters:
    ///   - endpoints: the nodes to connect to; `nil` for the configured endpoints.
    ///   - name: the cluster to which `--id` applies; `nil` for the cluster selected by `--cluster`.
    func withClient<Result>(
        _ context: ControlContext, at endpoints: [NodeAddress]? = nil, about name: String? = nil,
        _ configure: (inout ClientConfiguration) -> Void = { _ in },
        _ body: (FlotillaClient) async throws -> Result
    ) async throws -> Result {
        var configuration = try clientConfiguration(context, about: name)
        configure(&configuration)
        let addresses = try endpoints ?? addresses(context)
        let client: FlotillaClient
        do { client = try await FlotillaClient.connect(to: addresses, configuration: configuration) } catch {
            // Report `invalidArgument` as a usage error: no request has been sent yet, so the options or the
            // certificates must be invalid.
            guard error.code == .invalidArgument else { throw error }
            throw ControlFailure(ControlFailure.usage, error.message)
        }
        do {
            let result = try await body(client)
            await client.shutdown()
            return result
        } catch {
            var error = error
            if let failure = error as? FlotillaError, let about = try? Self.named(name ?? cluster) {
                error = await client.doubting(failure, about: about)
            }
            await client.shutdown()
            throw error
        }
    }

    /// Runs a command that concerns all members on a node. If several clusters share a name, the client uses the one
    /// that has a member on that node.
    func withClient<Result>(
        _ context: ControlContext, forMembersOn node: NodeName, _ body: (FlotillaClient) async throws -> Result
    ) async throws -> Result {
        try await withClient(context) { client in
            let duplicates = Dictionary(grouping: try await client.clusters(), by: \.name).filter { $0.value.count > 1 }
            let meant = duplicates.compactMapValues { all in
                let there = all.filter { $0.members.contains { $0.node == node } }
                return there.count == 1 ? there[0].id : nil
            }
            guard !meant.isEmpty else { return try await body(client) }
            return try await withClient(context, { $0.clusterIDs.merge(meant) { given, _ in given } }, body)
        }
    }

    /// Returns a client for the cluster `name`, or for the cluster selected by `--cluster` if `name` is `nil`. Throws
    /// unless the cluster runs the state machine `machine`.
    func cluster<Machine: StateMachine>(
        _ client: FlotillaClient, _ machine: String, of type: Machine.Type = Machine.self,
        named name: ClusterName? = nil
    ) async throws -> ClusterClient<Machine> {
        _ = try await self.machine(client, among: [machine], named: name)
        return client.cluster(try name ?? clusterName(), running: nil, of: type)
    }

    /// Returns the name of the state machine that a cluster runs, and throws unless it is in `machines`. If `name` is
    /// `nil`, uses the cluster selected by `--cluster`.
    func machine(
        _ client: FlotillaClient, among machines: [String], named name: ClusterName? = nil
    ) async throws -> String {
        // `KeyValue` is only a placeholder, because locating a cluster does not depend on its state machine type.
        let cluster = client.cluster(try name ?? clusterName(), of: KeyValue.self)
        let machine = machines[0]
        var failure: ControlFailure
        do {
            let located = try await cluster.location()
            if machines.contains(located.machine) { return located.machine }
            failure = ControlFailure(
                ControlFailure.refused,
                "cluster '\(cluster.name)' runs the state machine '\(located.machine)'; this command needs "
                    + "'\(machine)'", code: .wrongMachine)
        } catch let error as FlotillaError where error.code == .unknownCluster && name == nil {
            failure = ControlFailure(await client.doubting(error, about: cluster.name))
        }
        if name == nil { failure.advice = await adviceOnDefaultCluster(client, needing: machine) }
        throw failure
    }

    /// Returns advice for when the default cluster is missing or has another state machine; `nil` if `--cluster` was
    /// given.
    func adviceOnDefaultCluster(_ client: FlotillaClient, needing machine: String) async -> String? {
        guard givenCluster == nil else { return nil }
        let advice = "Without --cluster the cluster is \(cluster)."
        // Use a short timeout and ignore errors, because the command has already failed and the list only improves the
        // advice.
        let clusters = (try? await client.clusters(timeout: .seconds(1))) ?? []
        let fitting = clusters.filter { $0.machine == machine }.map(\.name.description)
        guard !fitting.isEmpty else {
            return "\(advice) To start one: \(command: "flotilla cluster start NAME --machine \(machine)")"
        }
        let list = fitting.prefix(10).joined(separator: " ") + (fitting.count > 10 ? " …" : "")
        return "\(advice) These clusters run the state machine '\(machine)': \(list)"
    }
}
