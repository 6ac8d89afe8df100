import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The parameters that all operations of a benchmark share.
struct BenchPlan: Sendable {
    var mix: BenchMix
    var consistency: QueryConsistency
    var value: ByteBuffer
    var clients: Int

    init(_ command: BenchCommand) {
        mix = command.mix
        consistency = command.consistency ?? .consistent
        clients = command.connections
        // Fill the benchmark's value with random bytes, so that compression can't shorten the value.
        var generator = SystemRandomNumberGenerator()
        value = ByteBuffer(bytes: (0..<command.valueSize).map { _ in UInt8.random(in: 0...255, using: &generator) })
    }
}

/// The workload of a benchmark, which submits operations and checks their results.
///
/// Only the default implementations of `open` and `review` are used. They are on the hot path, and are protocol
/// requirements so that the compiler specializes them for each workload.
protocol BenchWork: Sendable {
    associatedtype Machine: StateMachine
    /// Submits one operation for each correlation ID, in order.
    ///
    /// - Returns: the number of operations that the pipeline accepted.
    mutating func submit(_ correlations: [UInt64], to pipeline: Pipeline<Machine>) throws(FlotillaError) -> Int
    /// Returns an error if a command's reply indicates a failure, and otherwise `nil`.
    func refusal(_ reply: Machine.Reply) -> FlotillaError?
    /// Returns an error if a query's result indicates a failure, and otherwise `nil`.
    func refusal(_ answer: Machine.Answer) -> FlotillaError?

    /// Opens a pipeline to `cluster` that passes batches of results to `handler`.
    func open(
        _ cluster: ClusterClient<Machine>, _ handler: @escaping @Sendable (NotificationBatch<Machine>) -> Void
    ) -> Pipeline<Machine>
    /// Records the operations of a batch as completed.
    func review(_ batch: NotificationBatch<Machine>, _ now: NIODeadline, in ledger: inout BenchLedger)
}

extension BenchWork {
    func open(
        _ cluster: ClusterClient<Machine>, _ handler: @escaping @Sendable (NotificationBatch<Machine>) -> Void
    ) -> Pipeline<Machine> {
        cluster.pipeline(onNotifications: handler)
    }

    func review(_ batch: NotificationBatch<Machine>, _ now: NIODeadline, in ledger: inout BenchLedger) {
        for notification in batch.commands {
            switch notification.result {
            case .success(let applied): ledger.complete(notification.correlation, now, refusal(applied.reply))
            case .failure(let error): ledger.complete(notification.correlation, now, error)
            }
        }
        for notification in batch.queries {
            switch notification.result {
            case .success(let answer): ledger.complete(notification.correlation, now, refusal(answer))
            case .failure(let error): ledger.complete(notification.correlation, now, error)
            }
        }
    }
}

/// The workload of puts and gets for a `kv` cluster.
struct KeyValueWork: BenchWork {
    private let plan: BenchPlan
    private let keys: [KeyValue.Key]
    private var next: Int
    /// Whether the next operation of the mix `mixed` is a read.
    private var readIsNext = false

    /// Creates the workload of the client with the number `client`. Each client starts at a different key.
    init(_ plan: BenchPlan, keys: [KeyValue.Key], client: Int) {
        self.plan = plan
        self.keys = keys
        next = keys.count / plan.clients * client
    }

    mutating func submit(
        _ correlations: [UInt64], to pipeline: Pipeline<KeyValue>
    ) throws(FlotillaError) -> Int {
        let first = next
        next = (next + correlations.count) % keys.count
        let count = keys.count
        // Queries and commands take different paths, so they are submitted separately.
        let reads = scheduleReads(of: correlations.count)
        let queries = (0..<reads).lazy.map { [keys] position in
            (query: KeyValue.Query.get(keys[(first + position) % count]), correlation: correlations[position])
        }
        let accepted = reads > 0 ? try pipeline.submit(contentsOf: queries, consistency: plan.consistency) : 0
        guard accepted == reads, reads < correlations.count else { return accepted }
        let commands = (reads..<correlations.count).lazy.map { [keys, value = plan.value] position in
            let key = keys[(first + position) % count]
            return (command: KeyValue.Command.put(key, value, ifIndex: nil), correlation: correlations[position])
        }
        return accepted + (try pipeline.submit(contentsOf: commands))
    }

    /// Returns how many of the next `count` operations are reads. With `mixed`, every second operation is a read, even
    /// if the operations are submitted individually.
    private mutating func scheduleReads(of count: Int) -> Int {
        switch plan.mix {
        case .get: return count
        case .put, .command: return 0
        case .mixed:
            defer { readIsNext = readIsNext != (count % 2 == 1) }
            return (count + (readIsNext ? 1 : 0)) / 2
        }
    }

    func refusal(_ reply: KeyValue.Reply) -> FlotillaError? {
        if case .stored = reply { return nil }
        return FlotillaError(.internalError, "a put returned the unexpected result \(reply)")
    }

    func refusal(_ answer: KeyValue.Answer) -> FlotillaError? {
        if case .item = answer { return nil }
        return FlotillaError(.internalError, "a get did not find the key that was put before")
    }
}

/// The workload of increments for a `counter` cluster.
struct CounterWork: BenchWork {
    private let command: Counter.Command

    init(_ plan: BenchPlan, client: Int) { command = Counter.Command(amount: 1, annotation: plan.value) }

    mutating func submit(_ correlations: [UInt64], to pipeline: Pipeline<Counter>) throws(FlotillaError) -> Int {
        try pipeline.submit(
            contentsOf: correlations.lazy.map { [command] in (command: command, correlation: $0) })
    }

    // The counter's commands and queries both return `Int64`, so this method meets both `refusal` requirements. Every
    // result is a success.
    func refusal(_ reply: Int64) -> FlotillaError? { nil }
}
