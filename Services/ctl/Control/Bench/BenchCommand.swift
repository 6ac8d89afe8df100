import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire
import NIOCore
import NIOPosix

/// The operations that a benchmark runs.
enum BenchMix: String, ExpressibleByArgument, CaseIterable {
    /// Only puts to a `kv` cluster.
    case put
    /// Only reads, of keys that were written before the measurement.
    case get
    /// Alternating puts and reads.
    case mixed
    /// Commands that increment a counter.
    case command

    /// The name of the state machine that this workload requires.
    var machine: String { self == .command ? "counter" : "kv" }
}

struct BenchCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measures the throughput and latency of a cluster.",
        discussion: """
            The cluster must already exist. --mix command requires the counter state machine; the other workloads \
            require kv.

            By default, a new operation starts as soon as an earlier operation completes. With --rate, operations \
            follow a fixed schedule, and latency is measured from the scheduled time, even if the --in-flight limit \
            delays the operation. With --consistency local, connections are assigned to the endpoints in turn.
            """)

    @Option(help: "The maximum number of concurrent operations.") var inFlight = 64
    @Option(help: "The number of connections to spread the operations over.") var connections = 1
    @Option(help: ArgumentHelp("The size of each value, or of each counter command's payload.", valueName: "bytes"))
    var valueSize = 256
    @Option(help: "The duration of the measurement.") var seconds: Double = 10
    @Option(help: "The workload: put, get, mixed or command.") var mix: BenchMix = .put
    @Option(help: "The consistency level of reads (default: consistent).") var consistency: QueryConsistency?
    @Option(
        help: ArgumentHelp(
            "Spread the load over this many clusters, as created by 'cluster start --count'.",
            valueName: "number"))
    var clusters: Int?
    @Option(help: ArgumentHelp("How long to run before measuring.", valueName: "seconds")) var warmUp: Double = 1
    @Option(help: "The total number of distinct keys across all clusters.") var keys = 10_000
    @Flag(help: "Assume that the keys bench/0, bench/1 and so on exist, instead of writing them first.")
    var keysExist = false
    @Option(
        help: ArgumentHelp("The number of operations to start per second (default: unlimited).", valueName: "number"))
    var rate: Double?
    @Option(
        help: ArgumentHelp(
            "Write one line per operation to this file: the scheduled start on the monotonic clock in "
                + "nanoseconds, and the latency in microseconds.",
            valueName: "file"))
    var samples: String?
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        guard connections >= 1, connections <= 1_024 else { throw ValidationError("--connections must be 1 to 1024") }
        guard inFlight >= connections else {
            throw ValidationError("--in-flight \(inFlight) must be at least the number of connections, \(connections)")
        }
        guard clusters.map({ (1...inFlight).contains($0) }) ?? true else {
            throw ValidationError("--clusters must be 1 to \(inFlight), the value of --in-flight")
        }
        guard (inFlight + connections - 1) / connections <= Limits.openCommandsPerConnection else {
            throw ValidationError(
                "--in-flight must be at most \(Limits.openCommandsPerConnection) per connection")
        }
        guard (0...Limits.commandBytesDefault / 2).contains(valueSize) else {
            throw ValidationError("--value-size must be 0 to \(Limits.commandBytesDefault / 2)")
        }
        guard rate.map({ (0.001...10_000_000).contains($0) }) ?? true else {
            throw ValidationError("--rate must be 0.001 to 10000000")
        }
        guard seconds > 0, seconds <= 86_400, warmUp >= 0, warmUp <= 86_400, (1...10_000_000).contains(keys) else {
            throw ValidationError(
                "--seconds must be above 0 and at most 86400, --warm-up 0 to 86400, and --keys 1 to 10000000")
        }
    }

    func execute(_ context: ControlContext) async throws {
        if consistency != nil, mix == .put || mix == .command {
            context.note("--consistency has no effect, since the mix '\(mix)' has no reads")
        }
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        do {
            let report = try await measure(context, group)
            try await group.shutdownGracefully()
            try print(report, context)
        } catch {
            try? await group.shutdownGracefully()
            throw error
        }
    }

    private func measure(_ context: ControlContext, _ group: any EventLoopGroup) async throws -> BenchReport {
        var clients: [FlotillaClient] = []
        do {
            let addresses = try global.addresses(context)
            for number in 0..<connections {
                var configuration = try global.clientConfiguration(context)
                configuration.eventLoopGroup = group
                // Give each client a single endpoint, to spread local reads evenly over the nodes. A client with
                // several endpoints sends its local reads to whichever node responds first.
                let endpoints = consistency == .local ? [addresses[number % addresses.count]] : addresses
                clients.append(try await FlotillaClient.connect(to: endpoints, configuration: configuration))
            }
            let report = try await measure(clients, context)
            for client in clients { await client.shutdown() }
            return report
        } catch {
            for client in clients { await client.shutdown() }
            throw error
        }
    }

    private func measure(_ clients: [FlotillaClient], _ context: ControlContext) async throws -> BenchReport {
        let plan = BenchPlan(self)
        let names = try global.clusterNames(clusters)
        let shares = clients.indices.map { (inFlight + connections - 1 - $0) / connections }
        let times = BenchTimes(warmUp: warmUp, seconds: seconds)
        let lanes: [any BenchLane]
        if mix == .command {
            lanes = try await makeLanes(clients, names, of: Counter.self) { CounterWork(plan, client: $0) }
        } else {
            let keys = (0..<max(1, keys / names.count)).map { KeyValue.Key("bench/\($0)") }
            if mix != .put, !keysExist {
                context.errors.line("writing \(keys.count * names.count) keys first")
                _ = try await inParallel(names) { name in
                    try await fill(global.cluster(clients[0], mix.machine, named: name), keys, plan.value)
                }
            }
            lanes = try await makeLanes(clients, names, of: KeyValue.self) {
                KeyValueWork(plan, keys: keys, client: $0)
            }
        }
        let before = await throttled(clients)
        return try await withThrowingTaskGroup(of: BenchTally.self) { group in
            let window = times.starting(at: .now())
            for (lane, share) in zip(lanes, shares) { group.addTask { await lane.run(share, window) } }
            var total = BenchTally()
            for try await tally in group { total.add(tally) }
            let throttled = await self.throttled(clients) - before
            if let samples { try total.samples.write(to: samples) }
            if total.completed == 0, let error = total.lastError { throw error }
            return BenchReport(self, total, throttled: throttled, began: window.lowerBound)
        }
    }

    private func makeLanes<Work: BenchWork>(
        _ clients: [FlotillaClient], _ names: [ClusterName], of machine: Work.Machine.Type, _ work: (Int) -> Work
    ) async throws -> [any BenchLane] {
        var lanes: [any BenchLane] = []
        for (number, client) in clients.enumerated() {
            // Assign each cluster to exactly one connection. If there are fewer clusters than connections, several
            // connections share a cluster.
            let own = stride(from: number % names.count, to: names.count, by: connections).map { names[$0] }
            let clusters = try await inParallel(own) { name in
                let cluster: ClusterClient<Work.Machine> = try await global.cluster(client, mix.machine, named: name)
                // Open the session in advance, so that this one-time cost is not measured.
                try await cluster.openSession()
                return cluster
            }
            lanes.append(
                BenchLoop(
                    clusters, work(number), pace: rate.map { BenchPace(rate: $0 / Double(connections)) },
                    keepsSamples: samples != nil))
        }
        return lanes
    }

    private func throttled(_ clients: [FlotillaClient]) async -> UInt64 {
        var sum: UInt64 = 0
        for client in clients { sum += await client.counters().busyRejections }
        return sum
    }

    /// Writes every key once, so that the benchmark's reads find their keys.
    private func fill(
        _ cluster: ClusterClient<KeyValue>, _ keys: [KeyValue.Key], _ value: ByteBuffer
    ) async throws {
        let pipeline = cluster.pipeline()
        async let submitted: Void = {
            defer { pipeline.finish() }
            for (number, key) in keys.enumerated() {
                try await pipeline.submit(.put(key, value, ifIndex: nil), correlation: UInt64(number))
            }
        }()
        var failure: FlotillaError?
        for await batch in pipeline.notifications {
            for notification in batch.commands {
                if case .failure(let error) = notification.result { failure = error }
            }
        }
        try await submitted
        if let failure { throw failure }
    }

    private func print(_ report: BenchReport, _ context: ControlContext) throws {
        if global.output == .json {
            try context.json(report)
        } else {
            for line in report.lines { context.output.line(line) }
        }
    }
}
