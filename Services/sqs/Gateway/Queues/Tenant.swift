import Flotilla
import NIOCore
import Synchronization

/// The queues of one tenant. Each tenant has its own client, so that its requests in flight do not block others.
final class Tenant: Sendable {
    private struct State {
        var client: FlotillaClient
        var queues: [QueueName: OpenQueue] = [:]
        /// The number of clusters that `client` has used. A client remembers them even after their deletion.
        var openedCount = 0
        /// The names at the last listing, and those that this gateway has created since.
        var census: (names: Set<QueueName>, listedAt: NIODeadline) = ([], .distantPast)
    }

    /// The number of members of a queue that the gateway creates.
    private static let members = 3
    private static let creationTime = Duration.seconds(20)

    let name: TenantName
    let meter: Meter
    let redrives = Redrives()
    let settings: GatewaySettings
    private let makeClient: @Sendable () throws -> FlotillaClient
    private let state: Mutex<State>
    private let creations = AsyncSemaphore(1)

    init(
        _ name: TenantName, _ settings: GatewaySettings, meter: Meter,
        makeClient: @escaping @Sendable () throws -> FlotillaClient
    ) throws {
        (self.name, self.settings, self.meter, self.makeClient) = (name, settings, meter, makeClient)
        state = Mutex(State(client: try makeClient()))
    }

    private var client: FlotillaClient { state.withLock { $0.client } }

    /// Returns the queue's name, or `nil` if the reference is to another account. Without keys, any account will do.
    func own(_ reference: QueueReference?) -> QueueName? {
        reference.flatMap { settings.keysFile == nil || $0.account ?? name.account == name.account ? $0.name : nil }
    }

    /// Runs `work` on an existing queue. If the queue's cluster has been replaced, runs `work` again on its successor.
    func withQueue<Value>(
        _ name: QueueName, _ work: (OpenQueue) async throws -> Value
    ) async throws -> Value {
        var attempts = 3
        while true {
            attempts -= 1
            var queue = state.withLock { $0.queues[name] }
            do {
                let opened = if let queue { queue } else { try await open(name) }
                queue = opened
                return try await work(opened)
            } catch let error as FlotillaError where [.deleted, .unknownCluster].contains(error.code) && attempts > 0 {
                state.withLock { if $0.queues[name] === queue { $0.queues[name] = nil } }
            }
        }
    }

    private func open(_ name: QueueName) async throws -> OpenQueue {
        let (client, cluster) = (client, try self.name.cluster(of: name))
        guard try await client.machine(ofCluster: cluster) == Queue.registryName else {
            throw SQSError.queueDoesNotExist
        }
        let queue = try await OpenQueue(name, client.cluster(cluster), of: self)
        return try state.withLock { state in
            guard state.client === client else { return queue }
            if let other = state.queues[name] { return other }
            state.queues[name] = queue
            state.openedCount += 1
            if state.openedCount > 2 * settings.queuesMax + 1_000 { try replaceClient(in: &state) }
            return queue
        }
    }

    private func replaceClient(in state: inout State) throws {
        let previous = exchange(&state, with: State(client: try makeClient())).client
        // No request takes this long. A redrive that does is reported as failed.
        previous.eventLoop.scheduleTask(in: .seconds(60)) { Task { await previous.shutdown() } }
    }

    /// Returns the names of all queues, in ascending order.
    func queueNames() async throws -> [QueueName] {
        let list = try await client.clusterList()
        // Only a majority of its members is certain to know that a queue was created or deleted.
        guard list.silent.count <= Self.members / 2 else {
            throw SQSError(
                .serviceUnavailable, "The list may be incomplete, because \(list.silent.count) nodes are down.")
        }
        let queues = list.clusters.filter { $0.machine == Queue.registryName && list.presence(of: $0.id) != .removed }
        return Set(queues.compactMap { name.queue(of: $0.name) }).sorted()
    }

    /// Starts the cluster of a queue, unless it exists.
    func createCluster(for queue: QueueName, deliveriesMax: UInt32) async throws {
        let cluster = try name.cluster(of: queue)
        var machine = try await client.machine(ofCluster: cluster)
        if machine == nil {
            var limits = Queue.Settings()
            limits.deliveriesMax = deliveriesMax
            var configuration = ByteBuffer()
            limits.encode(into: &configuration)
            machine = try await creations.withPermit(within: Self.creationTime) {
                try await requireCapacity(for: queue)
                return try await client.findOrStartCluster(
                    cluster, machine: Queue.registryName, settings: configuration, on: [], size: Self.members,
                    timeout: Self.creationTime)
            }
        }
        guard machine == Queue.registryName else {
            throw SQSError(.queueNameExists, "A Flotilla cluster that is not a queue has the name \(queue.text).")
        }
    }

    /// Counts a new queue against `queues-max`. A listing serves for a second, because its cost grows with the fleet.
    private func requireCapacity(for queue: QueueName) async throws {
        var census = state.withLock { $0.census }
        if census.listedAt + .seconds(1) < .now() || census.names.count >= settings.queuesMax {
            census = (Set(try await queueNames()), .now())
        }
        census.names.insert(queue)
        guard census.names.count <= settings.queuesMax else {
            throw SQSError(
                .overLimit, "The tenant has reached the gateway's limit queues-max of \(settings.queuesMax).")
        }
        state.withLock { $0.census = census }
    }

    func close() async {
        await redrives.stop()
        await client.shutdown()
    }

    func delete(_ name: QueueName) async throws {
        try await withQueue(name) { queue in
            // The query fails if a cluster that is not this queue has taken the name.
            _ = try await queue.currentSettings()
            try await queue.cluster.client.deleteCluster(queue.cluster.name, timeout: Self.creationTime)
        }
        state.withLock { $0.queues[name] = nil }
    }
}
