import Flotilla

/// A key-value cluster in the soak test, with a writer and a reader that check its consistency.
///
/// The writer puts each key once. The reader uses a different client, and reads the most recently acknowledged key,
/// which detects a stale read from a partitioned leader.
@MainActor final class SoakCluster {
    let name: String
    let id: String
    /// The minimum number of members that the cluster must have during every move and repair.
    var leastSize = 3
    /// Whether an operator is changing or deleting the cluster. The other operator then skips the cluster, except that
    /// its commands may move members.
    var isReserved = false
    /// Whether an operator has begun to delete the cluster.
    var isEnding = false
    /// The latest term in which a write was acknowledged.
    private(set) var term: UInt64 = 0
    /// The number of the last write that was begun.
    private(set) var begun = 0
    /// The writes that were acknowledged, in order.
    private(set) var acknowledged: [(number: Int, index: UInt64)] = []

    /// The writes that the SDK has reported as not applied.
    private var refused: [Int] = []
    private let stage: SoakStage
    private let writer: ClusterClient<KeyValue>
    private let reader: ClusterClient<KeyValue>
    private var tasks: [Task<Void, any Error>] = []
    private var isStopped = false

    private static let filling = String(repeating: "x", count: 300)

    /// Starts the cluster's writer and reader.
    init(_ name: String, id: String, writer: FlotillaClient, reader: FlotillaClient, on stage: SoakStage) throws {
        self.name = name
        self.id = id
        self.stage = stage
        self.writer = try writer.keyValue(name)
        self.reader = try reader.keyValue(name)
        tasks = [Task { try await repeatUntilStopped(write) }, Task { try await repeatUntilStopped(read) }]
    }

    /// The prefix of this cluster's keys. It contains the cluster ID, because a restored cluster also has the keys of
    /// its source.
    private var prefix: String { "\(id)/" }

    private func value(_ number: Int) -> String { "\(number) \(Self.filling)" }

    /// Returns whether a write with a sequence number above `number` has been acknowledged.
    func hasWritten(after number: Int) -> Bool { acknowledged.last.map { $0.number > number } ?? false }

    // MARK: The application

    private func repeatUntilStopped(_ step: @MainActor () async -> Void) async throws {
        while !isStopped, !stage.isClosed {
            await step()
            // The pause limits the load.
            try await Task.sleep(for: .milliseconds(150))
        }
    }

    private func write() async {
        begun += 1
        let number = begun
        do {
            let key = KeyValue.Key("\(prefix)\(number)")
            let result = try await writer.process(.put(key, value(number).byteBuffer, ifIndex: nil))
            acknowledged.append((number, result.index.rawValue))
            term = max(term, result.term.rawValue)
            stage.journal.count("write")
        } catch {
            if (error as? FlotillaError)?.fate == .notApplied { refused.append(number) }
            if !isEnding { stage.journal.note("application: write \(number) to \(name) fails: \(error)") }
            stage.journal.count("write", succeeded: false)
        }
    }

    private func read() async {
        guard let number = acknowledged.last?.number else { return }
        do {
            let found = try await reader.get("\(prefix)\(number)")
            stage.journal.count("consistent read")
            guard found?.string != value(number) else { return }
            stage.journal.report(
                SoakFailure("a consistent read of \(name) misses write \(number), which was acknowledged", about: name))
        } catch { stage.journal.count("consistent read", succeeded: false) }
    }

    /// Stops the writer and the reader, and waits for their last requests.
    func stop() async throws {
        isStopped = true
        for task in tasks { try await task.value }
    }

    // MARK: Checks

    /// Checks that the cluster has every write that was acknowledged, and none that was reported as not applied.
    func checkKeys() async throws {
        let (wanted, unwanted) = (acknowledged.map(\.number), refused)
        try await check(writesOf: self, present: wanted, absent: unwanted)
    }

    /// Checks that this restored cluster has exactly the writes that `source` had at the log index `index`.
    func checkKeys(restoredFrom source: SoakCluster, through index: UInt64) async throws {
        try await check(
            writesOf: source, present: source.acknowledged.filter { $0.index <= index }.map(\.number),
            absent: source.acknowledged.filter { $0.index > index }.map(\.number) + source.refused)
    }

    private func check(writesOf source: SoakCluster, present: [Int], absent: [Int]) async throws {
        let found = try await stage.journal.value("\(name) lists its keys", about: name) {
            var pairs: [String: String] = [:]
            for try await item in reader.list(prefix: source.prefix) { pairs[item.key.string] = item.string }
            return pairs
        }
        let lost = present.filter { found["\(source.prefix)\($0)"] != value($0) }
        guard lost.isEmpty else {
            throw SoakFailure("\(name) lacks acknowledged writes of \(source.name): \(lost.prefix(20))", about: name)
        }
        let extra = absent.filter { found["\(source.prefix)\($0)"] != nil }
        guard extra.isEmpty else {
            throw SoakFailure("\(name) has writes of \(source.name) that it must not: \(extra.prefix(20))", about: name)
        }
    }

    /// Checks that a deleted cluster acknowledges nothing, not even to the clients that know its last leader.
    func checkDeleted() async throws {
        try await stage.run(
            [writer, reader].map { [name] client in
                {
                    guard (try? await client.put("late", "write", timeout: .seconds(1))) != nil else { return }
                    throw SoakFailure("invariant 4: \(name) acknowledges a write after \"deleted\"", about: name)
                }
            })
    }
}
