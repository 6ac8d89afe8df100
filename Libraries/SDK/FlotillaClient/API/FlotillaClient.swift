import FlotillaMachine
import FlotillaMachines
import FlotillaSecurity
import FlotillaWire
import NIOCore
import Synchronization

/// A client for a fleet of Flotilla nodes and the clusters that they host.
///
/// Create one client and share it between the tasks of your application:
///
/// ```swift
/// let client = try await FlotillaClient.connect(to: "127.0.0.1:7401")
/// let visits = try await client.create("visits", of: Counter.self)
/// let total = try await visits.process(Counter.Command(amount: 1)).reply
/// await client.shutdown()
/// ```
///
/// - **Connections.** `connect` takes the addresses of one or more nodes, called *endpoints*, and returns when one of
///   them responds. The client discovers the other nodes through the endpoints.
/// - **Clusters.** `create` and `cluster(_:of:)` return a ``ClusterClient``, which sends commands and queries. For the
///   highest throughput, use a ``Pipeline``. The other methods of this class manage clusters, members and nodes. In API
///   names, a *server* is a member: one cluster's replica on one node.
/// - **Sessions.** The first command to a cluster opens a session, which the client keeps alive. The cluster applies
///   each command of a session only once, even if the client resends the command. If a session expires during a network
///   partition, the client opens a new session.
/// - **Timeouts and retries.** The client looks for the leader and retries failed requests until the call's timeout
///   expires. A `timeout` of `nil` selects ``ClientConfiguration/timeout``. If a command fails, `FlotillaError.fate`
///   tells you whether the command was applied, was not applied, or has an unknown outcome.
/// - **Cancellation.** A call throws `CancellationError` shortly after its task is cancelled. If the call has already
///   sent a request, or can only throw `FlotillaError`, it throws the same error as for a timeout instead.
/// - **Shutdown.** Call `shutdown()` when you no longer need the client. Releasing a client does not close its
///   connections.
public final class FlotillaClient: Sendable {
    /// The settings with which the client was created.
    public let configuration: ClientConfiguration
    /// The event loop that runs the client's network I/O and the notification handlers of its pipelines.
    public let eventLoop: any EventLoop
    let submissions: SubmissionQueue
    let core: NIOLoopBoundBox<ClientCore>
    /// The subscription that the client's consumers share, for each queue.
    let queueSubscriptions = Mutex<[ClusterName: QueueSubscription]>([:])
    /// The work that must finish before the client closes its sessions.
    let holds = SessionHolds()
    /// Objects that higher-level modules attach to the client for its lifetime, by name.
    private let companions = Mutex<[String: any Sendable]>([:])

    /// Creates a client that connects when it is first used.
    ///
    /// - Throws: `FlotillaError` with the code `invalidArgument` if the configuration is invalid or `endpoints` is
    ///   empty.
    package convenience init(endpoints: [NodeAddress], configuration: ClientConfiguration) throws(FlotillaError) {
        try self.init(endpoints: endpoints, configuration: configuration, certificates: nil)
    }

    /// Creates a client without connecting to any node.
    ///
    /// - Parameter certificates: The contents of `configuration.certsDirectory`, or `nil` if they have not been loaded.
    private init(
        endpoints: [NodeAddress], configuration: ClientConfiguration, certificates: ClientCertificates?
    ) throws(FlotillaError) {
        try configuration.check()
        guard !endpoints.isEmpty else { throw FlotillaError(.invalidArgument, "no endpoint was given") }
        self.configuration = configuration
        eventLoop = configuration.eventLoopGroup.next()
        submissions = SubmissionQueue(
            countLimit: configuration.openCommands, byteLimit: configuration.openCommandBytes)
        var known: Set<NodeAddress> = []
        let addresses = endpoints.filter { known.insert($0).inserted }
        core = NIOLoopBoundBox.makeBoxSendingValue(
            ClientCore(
                configuration: configuration, endpoints: addresses, submissions: submissions,
                security: certificates?.settings, eventLoop: eventLoop),
            eventLoop: eventLoop)
        if let directory = configuration.certsDirectory {
            ClientCertificates.follow(certificates, in: directory, for: core)
        }
    }

    /// Creates a client, and waits until the client is connected to at least one node.
    ///
    /// Call `shutdown()` when you no longer need the client.
    ///
    /// - Parameters:
    ///   - endpoints: The addresses of one or more nodes of the fleet. Pass several addresses, so that the client can
    ///     connect while a node is down.
    ///   - configuration: The client's settings.
    /// - Throws: `FlotillaError` with the code `unreachable` if no node responds within
    ///   ``ClientConfiguration/timeout``, or `invalidArgument` if `endpoints` is empty, a setting is invalid or the
    ///   certificates are unusable.
    public static func connect(
        to endpoints: [NodeAddress], configuration: ClientConfiguration = ClientConfiguration()
    ) async throws(FlotillaError) -> FlotillaClient {
        let certificates = try await ClientCertificates.open(configuration.certsDirectory)
        let client = try FlotillaClient(endpoints: endpoints, configuration: configuration, certificates: certificates)
        let deadline = client.deadline(nil)
        do {
            try await client.onLoop { core, complete in core.waitUntilReachable(deadline: deadline, complete: complete)
            }
        } catch {
            await client.shutdown()
            throw error
        }
        return client
    }

    /// Returns a handle for the cluster with the given name.
    ///
    /// This method contacts no node, so it does not check that the cluster exists.
    ///
    /// - Parameters:
    ///   - name: The name of the cluster.
    ///   - machine: The type of the cluster's state machine. If the cluster's state machine does not have the type's
    ///     `registryName`, commands and queries throw `invalidArgument`.
    public func cluster<Machine: StateMachine>(
        _ name: ClusterName, of machine: Machine.Type = Machine.self
    ) -> ClusterClient<Machine> {
        cluster(name, running: machine.registryName)
    }

    /// Returns a handle that checks the cluster's state machine. If the cluster runs a different state machine, all
    /// commands and queries fail with `invalidArgument`.
    ///
    /// - Parameter machine: The name under which the state machine is registered, or `nil` to skip the check.
    package func cluster<Machine: StateMachine>(
        _ name: ClusterName, running machine: String?, of type: Machine.Type = Machine.self
    ) -> ClusterClient<Machine> {
        let route = submissions.route(RouteKey(cluster: name, lane: 0, machine: machine))
        return ClusterClient(client: self, name: name, route: route, machine: machine)
    }

    /// Returns a handle for the requests that do not depend on the cluster's state machine.
    package func anyCluster(_ name: ClusterName) -> ClusterClient<Counter> { cluster(name, running: nil) }

    /// Returns the object that is attached to the client under `name`, and creates the object on first use. The object
    /// lives as long as the client, and must not retain the client.
    package func companion<Companion: Sendable>(_ name: String, _ make: () -> Companion) -> Companion {
        companions.withLock { companions in
            if let known = companions[name] as? Companion { return known }
            let made = make()
            companions[name] = made
            return made
        }
    }

    /// Returns statistics about the client's requests, sessions and connections since the client was created.
    public func counters() async -> ClientCounters {
        await withCheckedContinuation { continuation in
            eventLoop.execute { [core] in continuation.resume(returning: core.value.counters) }
        }
    }

    /// The deadline of a call that starts now.
    func deadline(_ timeout: Duration?) -> NIODeadline {
        .now() + (timeout ?? configuration.timeout).timeAmount
    }

    /// Schedules the event loop to drain the submission queue.
    func wake() {
        eventLoop.execute { [core] in core.value.drain() }
    }

    /// Returns whether the connection attempt to every endpoint has either succeeded or failed.
    func hasTriedAllEndpoints() async throws(FlotillaError) -> Bool {
        try await onLoop { core, complete in complete(.success(core.hasTriedAllEndpoints)) }
    }

    /// How long a cancelled task continues to wait for a result. The delay lets the task complete cleanup requests, and
    /// learn the outcome of a request that is about to finish.
    private static let timeoutAfterCancellation = TimeAmount.milliseconds(200)

    /// Runs `body` on the event loop, and suspends until `body` calls its completion handler. `body` must call the
    /// handler exactly once.
    ///
    /// - Throws: The error that `body` reports, or `timeout` if the task is cancelled. As after a real timeout, a
    ///   request may or may not have been executed.
    func onLoop<Value: Sendable>(
        _ body: @escaping @Sendable (ClientCore, @escaping (Result<Value, FlotillaError>) -> Void) -> Void
    ) async throws(FlotillaError) -> Value {
        // `body` and the cancellation handler can both complete the promise. The first result wins.
        let promise = eventLoop.makePromise(of: Result<Value, FlotillaError>.self)
        eventLoop.execute { [core] in body(core.value) { promise.succeed($0) } }
        let result: Result<Value, FlotillaError> = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                promise.futureResult.whenSuccess { continuation.resume(returning: $0) }
            }
        } onCancel: {
            eventLoop.scheduleTask(in: Self.timeoutAfterCancellation) {
                promise.succeed(.failure(FlotillaError(.timeout, "the task was cancelled")))
            }
        }
        return try result.get()
    }
}
