import EtcdMessages
import Flotilla
import FlotillaAccess
import Logging
import NIOCore
import SwiftProtobuf
import Synchronization

/// A store that the gateway serves. Each store has its own Flotilla client, so that stores do not share request queues.
final class Tenant: Sendable {
    private struct State {
        var link: StoreLink?
        var failure = EtcdError.noLeader
        var waiting: [ObjectIdentifier: WaitingCall] = [:]
        var leader = LeaderRecord()
        var isStopping = false
        /// Whether the gateway has reached the store's cluster, and has not found it missing or deleted since.
        var isReady = false
    }

    let name: ClusterName
    let settings: GatewaySettings
    let meter: StoreMeter
    let processor: ProcessorSharing
    let port: GatewaySettings.Port
    private let client: FlotillaClient
    /// The client for leases and status queries, whose responses must not wait behind large values.
    private let controlClient: FlotillaClient
    let logger: Logger
    private let state = Mutex(State())

    init(
        _ name: ClusterName, at port: GatewaySettings.Port, on loop: any EventLoop, _ settings: GatewaySettings,
        _ memory: GatewayMemory, _ processor: ProcessorSharing, _ logger: Logger
    ) throws {
        var configuration = ClientConfiguration()
        (configuration.timeout, configuration.eventLoopGroup) = (Duration(RequestLimits.time), loop)
        (configuration.home, configuration.certsDirectory) = (settings.home, settings.certsDirectory)
        configuration.logger = logger
        configuration.logger[metadataKey: "cluster"] = "\(name)"
        self.logger = configuration.logger
        configuration.logger.logLevel = max(logger.logLevel, .notice)
        client = try FlotillaClient(endpoints: settings.endpoints, configuration: configuration)
        controlClient = try FlotillaClient(endpoints: settings.endpoints, configuration: configuration)
        (self.name, self.port, self.settings, self.processor) = (name, port, settings, processor)
        meter = StoreMeter(bufferLimit: settings.bufferBytes, in: memory)
    }

    /// Maintains the link to the store's cluster and supervises waiting calls until the task is cancelled, and then
    /// shuts down the Flotilla client.
    func run() async {
        async let supervision: Void = superviseWaitingCalls()
        await stayLinked()
        await supervision
        async let control: Void = Self.close(controlClient)
        await Self.close(client)
        await control
    }

    private static func close(_ client: FlotillaClient) async {
        await client.endSessions(timeout: .seconds(1))
        await client.shutdown()
    }

    // MARK: The cluster

    /// Returns the link to the store, or `nil` if a call would first have to wait for the cluster or for a probe of its
    /// leader.
    func readyLink(needsLeader: Bool) -> StoreLink? {
        state.withLock { !needsLeader || $0.leader.hasLeader(at: .now()) == true ? $0.link : nil }
    }

    /// Returns the link to the store. Waits up to `time` if the cluster has never responded, and returns immediately
    /// after that first contact.
    func link(within time: Duration = Duration(RequestLimits.time)) async throws -> StoreLink {
        let pause = Duration.milliseconds(20)
        var left = time
        while left > .zero {
            if let link = state.withLock({ $0.link }) { return link }
            try await Task.sleep(for: pause)
            left -= pause
        }
        throw state.withLock { $0.failure }
    }

    /// Probes whether the store has a leader, and logs a change of the result.
    func hasLeader() async -> Bool {
        // A store that has never been reached has no leader that the gateway could use.
        let hasLeader = await (try? link(within: .seconds(1)))?.probeLeader() ?? false
        guard !Task.isCancelled else { return hasLeader }
        let hadLeader = state.withLock { state in
            defer { state.leader.note(hasAnswered: hasLeader, at: .now()) }
            return state.leader.hasLeader(at: .now()) != false
        }
        if hadLeader, !hasLeader { logger.warning("no leader of the store responds; calls that require a leader fail") }
        if !hadLeader, hasLeader { logger.notice("the store has a leader again") }
        return hasLeader
    }

    /// Throws `noLeader` unless the store has a leader. Sends a probe query only if there is no recent probe result.
    func requireLeader() async throws {
        let known = state.withLock { $0.leader.hasLeader(at: .now()) }
        let hasLeader = if let known { known } else { await hasLeader() }
        if !hasLeader { throw EtcdError.noLeader }
    }

    /// Returns the tree's status from any member that responds in time, or `nil` after any error.
    func recentStatus() async -> (status: Tree.Status, link: StoreLink)? {
        guard let link = try? await link(within: .seconds(1)),
            // Any error counts as an unavailable store.
            let status = try? await link.ask(.status, mayBeStale: true, timeout: .seconds(1)).answer.status()
        else { return nil }
        return (status, link)
    }

    private func stayLinked() async {
        var logged: Set<String> = []
        repeat {
            do {
                let link = try await findCluster()
                let messages = try await link.tree.messages().messages.ignoringGracefulShutdown
                let announcement = Tree.Command.announce(try link.members.own.encoded())
                _ = try await link.process(announcement)
                logger.info("the store is served at \(port.url)")
                state.withLock { $0.isReady = true }
                logged = []
                for try await case .sessionChanged in messages { _ = try await link.process(announcement) }
            } catch {
                let failure = EtcdError(error)
                let isGone = [.unknownCluster, .deleted].contains((error as? FlotillaError)?.code)
                let isUnreachable = (error as? FlotillaError)?.code == .unreachable
                state.withLock { state in
                    state.failure = failure
                    if isGone { state.isReady = false }
                }
                // Log each distinct reason once. Clients get the same error for all reasons why a store is missing, but
                // the operator needs the specific reason.
                if logged.insert(isGone || isUnreachable ? "\(error)" : "\(failure)").inserted, !Task.isCancelled {
                    let advice = isGone ? await cure() : ""
                    logger.warning("the cluster can't be used; retrying: \(error)\(advice)")
                }
            }
        } while (try? await Task.sleep(for: .milliseconds(500))) != nil
    }

    private func findCluster() async throws -> StoreLink {
        let known = state.withLock { $0.link }
        // Create the cluster only on first contact. A store that has vanished may be about to be restored, and an empty
        // store would tell clients that all their keys were deleted.
        let named =
            known == nil && !settings.neverCreates
            ? try await findOrCreateCluster() : try client.tree("\(name)")
        let revision = try await named.query(.revision).revision
        let tree = try await named.pinned()
        if let known, known.tree.identity == tree.identity { return known }
        if let known { try await checkSuccessor(tree, at: revision, of: known) }
        let namedControl = try controlClient.tree("\(name)")
        _ = try await namedControl.query(.revision)
        let control = try await namedControl.pinned()
        guard control.identity == tree.identity else { throw FlotillaError(.noLeader, "the cluster is being replaced") }
        var own = GatewayAnnouncement()
        (own.name, own.clientURL, own.home) = (
            settings.name ?? "\(port.url)", "\(port.url)", settings.home?.description ?? ""
        )
        own.clusterID = max(1, tree.identity?.high ?? 0)
        let members = try await tree.location().configuration.members
        own.peerUrls = members.filter { $0.id.node == settings.home }.map { "flotilla://\($0.address)" }
        if let home = settings.home, own.peerUrls.isEmpty {
            logger.warning("home: the cluster has no member on \(home)")
        }
        let link = StoreLink(
            to: tree, control: control,
            MemberList(port.members, own: own, inherited: try await inheritedAnnouncements(in: tree)),
            isOtherStoreInUse: { [processor, id = ObjectIdentifier(self)] in processor.isUsed(besides: id) })
        // Read the current revision before serving, so that no serializable read is older than a response that this
        // gateway sent before a restart.
        _ = try await link.ask(.revision)
        state.withLock { $0.link = link }
        return link
    }

    /// Returns the store's cluster, and creates the cluster if necessary. Throws instead if the store was deleted, or
    /// if an unreachable endpoint may host the store's data.
    private func findOrCreateCluster() async throws -> ClusterClient<Tree> {
        let silent = try await client.silentEndpoints(thatMayHave: name)
        guard silent.isEmpty else {
            let size = min(3, max(1, Set(settings.endpoints).count - silent.count))
            throw FlotillaError(
                .unreachable,
                """
                the store is not created automatically, because the fleet that responds has fewer nodes than the gateway \
                has endpoints, and these silent endpoints may have the data: \
                \(silent.map(\.description).sorted().joined(separator: ", ")). To create an empty store anyway, run: \
                `\(command: "flotilla cluster start \(name) --machine tree --size \(size)")`
                """)
        }
        _ = try await client.findOrStartCluster(
            name, machine: Tree.registryName, on: [], size: FlotillaClient.membersByDefault, replacesTree: false,
            timeout: nil)
        return try client.tree("\(name)")
    }

    /// Throws unless a new cluster with the store's name is an acceptable replacement for the cluster that clients have
    /// seen.
    private func checkSuccessor(_ tree: ClusterClient<Tree>, at revision: Int64, of known: StoreLink) async throws {
        let server = try await leader(of: tree)
        if server?.isRestored == true {
            guard revision < known.revision else { return }
            throw FlotillaError(.unknownCluster, "the restored store's revision is below \(known.revision)")
        }
        // Gateways create only managed clusters, and never in a fleet that remembers the old store. In another fleet,
        // such as one that has lost all its data, a managed cluster may be an empty store that no operator wanted.
        guard server?.intent?.isManaged == true, try await !client.hadEarlierTree(named: name) else { return }
        throw FlotillaError(
            .unknownCluster,
            """
            another cluster has the name, in a fleet that does not know the old store. To serve that cluster, restart \
            the gateway
            """)
    }

    /// Returns the sessions of gateway announcements that a restore may have copied from the source store.
    /// Announcements that release 0.3 stored contain no cluster ID, so they cannot be filtered by ID.
    private func inheritedAnnouncements(in tree: ClusterClient<Tree>) async throws -> Set<SessionID> {
        let unmarked = try await tree.query(.status).status().gateways.prefix {
            $0.gateway.clusterID != tree.identity?.high
        }
        .filter { $0.gateway.clusterID == 0 }
        guard !unmarked.isEmpty, try await leader(of: tree)?.isRestored == true else { return [] }
        return Set(unmarked.map(\.session))
    }

    private func leader(of tree: ClusterClient<Tree>) async throws -> ServerSummary? {
        try await client.servers(named: try await tree.members().leader).first
    }

    private func cure() async -> String {
        let nodes = try? await client.roster().nodes.filter { $0.mark == .active }.map(\.name)
        let size = min(FlotillaClient.membersByDefault, nodes.map { max(1, Set($0).count) } ?? .max)
        return """
            . Restore the store with `flotilla-archiver restore --raise`, or create an empty store: \
            `\(command: "flotilla cluster start \(name) --machine tree --size \(size)")`
            """
    }

    var isReady: Bool { state.withLock { $0.isReady } }

    // MARK: Waiting calls

    func add(_ call: WaitingCall) throws {
        try state.withLock { state in
            if state.isStopping { throw EtcdError.stopped }
            state.waiting[ObjectIdentifier(call)] = call
        }
    }

    func remove(_ call: WaitingCall) { state.withLock { $0.waiting[ObjectIdentifier(call)] = nil } }

    func endWaitingCalls() {
        state.withLock { $0.isStopping = true }
        for call in waiting { call.fail(with: .stopped) }
    }

    private var waiting: [WaitingCall] { state.withLock { Array($0.waiting.values) } }

    /// Once per second, fails the waiting calls whose clients have lost their permission, and the calls that require a
    /// leader if the store has had none for a while.
    private func superviseWaitingCalls() async {
        var next = ContinuousClock.now
        while (try? await Task.sleep(until: next)) != nil {
            next = .now + .seconds(1)
            if state.withLock({ $0.leader.hasLeader(at: .now()) }) == false
                || waiting.contains(where: \.head.needsLeader)
            {
                _ = await hasLeader()
            }
            let isLeaderless = state.withLock { $0.leader.isLongSilent(at: .now()) }
            for call in waiting {
                if isLeaderless, call.head.needsLeader { call.fail(with: .noLeader) }
                do { try call.caller.require(call.head.method.right) } catch { call.fail(with: EtcdError(error)) }
            }
        }
    }
}
