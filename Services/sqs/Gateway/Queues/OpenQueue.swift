import Flotilla
import NIOCore
import Synchronization

/// A queue that the gateway has looked up. It stays bound to one cluster, even if another cluster takes the name.
final class OpenQueue: Sendable {
    private struct Cache {
        var settings: QueueSettings
        var readAt = NIODeadline.now()
        var isBeingRead = false
    }

    /// How long the gateway uses a queue's attributes before it looks for changes by other gateways.
    private static let cacheTime = TimeAmount.seconds(1)

    let name: QueueName
    let cluster: ClusterClient<Queue>
    let id: ClusterID
    /// Tenants are never released.
    unowned let tenant: Tenant
    let polls = LongPolls()
    let deadLetters = DeadLetterMover()
    /// The size of the messages of the last take, or `nil` if it found none.
    let lastTakenBytes = Mutex<Int?>(nil)
    private let cache: Mutex<Cache>

    init(_ name: QueueName, _ handle: ClusterClient<Queue>, of tenant: Tenant) async throws {
        // The first query locates the cluster to which the handle is then bound.
        _ = try await handle.query(.status)
        let cluster = try await handle.pinned()
        guard let id = cluster.identity else { throw FlotillaError(.unknownCluster, "\(handle.name) was just deleted") }
        cache = Mutex(Cache(settings: QueueSettings(try await cluster.options())))
        (self.name, self.cluster, self.id, self.tenant) = (name, cluster, id, tenant)
    }

    /// The attributes as they were last read, however long ago that was.
    var knownSettings: QueueSettings { cache.withLock { $0.settings } }

    /// Returns attributes that are at most two seconds old. While one request reads them again, others do not wait.
    func recentSettings() async throws -> QueueSettings {
        let now = NIODeadline.now()
        let cached: QueueSettings? = cache.withLock { cache in
            let age = now - cache.readAt
            if age < Self.cacheTime { return cache.settings }
            return exchange(&cache.isBeingRead, with: true) && age < 2 * Self.cacheTime ? cache.settings : nil
        }
        if let cached { return cached }
        let settings = try await currentSettings()
        // A queue that is always busy has no empty receive that would move its dead letters.
        if settings.redrivePolicy != nil { Task { await deadLetters.moveSome(from: self) } }
        return settings
    }

    func currentSettings() async throws -> QueueSettings {
        let start = NIODeadline.now()
        let settings = QueueSettings(try await cluster.options())
        cache.withLock { cache in
            guard settings.options.revision >= cache.settings.options.revision else { return }
            cache = Cache(settings: settings, readAt: start)
        }
        return settings
    }

    /// Changes the options atomically. `changes` is called again if the options have changed in between.
    ///
    /// - Parameter changes: Returns the changes for the current settings, or `nil` for none.
    /// - Returns: The settings afterwards.
    @discardableResult
    func change(_ changes: (QueueSettings) throws -> Queue.OptionChanges?) async throws -> QueueSettings {
        for _ in 0..<100 {
            let settings = try await currentSettings()
            guard var changes = try changes(settings) else { return settings }
            changes.ifRevision = settings.options.revision
            switch try await cluster.process(.changeOptions(changes)).reply {
            case .done(count: 0): continue
            case .done: return try await currentSettings()
            default: throw SQSError(.invalidParameterValue, "A queue's attributes and tags must fit into 64 KiB.")
            }
        }
        throw SQSError(.serviceUnavailable, "Too many requests are changing the queue at the same time.")
    }

    /// Sets the queue's delivery limit from its `RedrivePolicy`. Without a policy, revives the dead letters that have
    /// not been moved, because no SQS client could reach them.
    func applyRedrivePolicy() async throws {
        var (settings, applied) = (try await currentSettings(), UInt32?.none)
        // Repeat if another request has changed the policy, because its change of the limit may have come first.
        while case let limit = settings.redrivePolicy?.receivesMax ?? .max, limit != applied {
            try await cluster.changeLimits(deliveriesMax: Int(limit))
            (settings, applied) = (try await currentSettings(), limit)
        }
        while settings.redrivePolicy == nil, case let dead = try await firstDeadLetters(), !dead.isEmpty {
            try await cluster.requeueDeadLetters(dead.map(\.id))
        }
    }

    func status() async throws -> Queue.Status {
        guard case .status(let status) = try await cluster.query(.status) else { throw cluster.unexpectedResult }
        return status
    }

    func firstDeadLetters() async throws -> [Queue.Delivery] {
        guard case .messages(let page) = try await cluster.query(.dead(after: 0, limit: 100)) else {
            throw cluster.unexpectedResult
        }
        return page
    }

    /// Sends a `hide` or `remove` command.
    func outcomes(of command: Queue.Command) async throws -> [Queue.Outcome] {
        guard case .outcomes(let outcomes) = try await cluster.process(command).reply else {
            throw cluster.unexpectedResult
        }
        return outcomes
    }

    /// Makes taken messages visible again.
    func giveBack(_ receipts: [Queue.Receipt]) async throws {
        for start in stride(from: 0, to: receipts.count, by: Queue.Settings.batchMax) {
            let batch = receipts[start...].prefix(Queue.Settings.batchMax)
            _ = try await outcomes(of: .hide(batch.map { Queue.Hiding($0, milliseconds: 0) }))
        }
    }

    /// Adds messages of another queue. Their deduplication keys make it safe to repeat the call after a failure.
    ///
    /// - Parameter attributes: Returns the attributes that a message has in this queue.
    func adopt(
        _ messages: [Queue.Delivery], of source: OpenQueue, attributes: (Queue.Delivery) -> [String: String]
    ) async throws {
        let submissions = messages.map {
            Queue.Submission(
                $0.body, key: ByteBuffer(string: "\(source.id) \($0.id)"), group: $0.group, attributes: attributes($0))
        }
        let fitsOneCommand = submissions.reduce(0) { $0 + $1.size } <= QueueSettings.messageSizes.upperBound
        for batch in fitsOneCommand ? [submissions] : submissions.map({ [$0] }) {
            try await cluster.enqueue(all: batch)
        }
    }
}
