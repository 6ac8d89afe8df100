import FlotillaClient
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import Synchronization

/// A test state machine that adds each command to a sum, and replies with the sum.
struct Adder: StateMachine {
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    init() {}
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum &+= command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

/// A test fixture with scripted nodes, the cluster that they pretend to host, and a client of that cluster.
struct Bench {
    var nodes: [TestNode]
    var cluster: TestCluster
    var client: FlotillaClient
    var adder: ClusterClient<Adder>

    /// Runs `body` with scripted nodes and a connected client, and stops them afterwards. The client's endpoints are
    /// the first `endpoints` nodes, or all nodes by default.
    static func with(
        nodes count: Int = 1, endpoints: Int? = nil, _ configure: (inout ClientConfiguration) -> Void = { _ in },
        scripts: (TestCluster) -> [TestNode.Script], _ body: (Bench) async throws -> Void
    ) async throws {
        var nodes: [TestNode] = []
        for number in 1...count { nodes.append(try await TestNode.start("n\(number)")) }
        let cluster = try TestCluster(on: nodes)
        for (node, script) in zip(nodes, scripts(cluster)) { node.follow(script) }
        var configuration = ClientConfiguration()
        configure(&configuration)
        let client = try await FlotillaClient.connect(
            to: nodes.prefix(endpoints ?? count).map(\.address), configuration: configuration)
        let bench = Bench(
            nodes: nodes, cluster: cluster, client: client,
            adder: client.cluster(cluster.name, running: nil, of: Adder.self))
        do { try await body(bench) } catch {
            await bench.stop()
            throw error
        }
        await bench.stop()
    }

    private func stop() async {
        await client.shutdown()
        for node in nodes { await node.stop() }
    }
}

/// A value that several threads can read and change.
final class Counted<Value: Sendable>: Sendable {
    private let state: Mutex<Value>
    init(_ value: Value) { state = Mutex(value) }
    var value: Value { state.withLock { $0 } }
    /// Changes the value, and returns what the closure returns.
    func change<Result: Sendable>(_ body: @Sendable (inout Value) -> Result) -> Result { state.withLock { body(&$0) } }
}

extension Counted<Int> {
    /// Decrements the count, and returns whether the count was positive.
    func countDown() -> Bool {
        change { count in
            count -= 1
            return count >= 0
        }
    }
}

/// Runs `body`, and returns the code of the `FlotillaError` that it throws, or `nil` if it throws no such error.
func code(_ body: () async throws -> Void) async -> FlotillaError.Code? {
    do {
        try await body()
        return nil
    } catch {
        return (error as? FlotillaError)?.code
    }
}

/// A test state machine that echoes each command's bytes as its reply.
struct Blob: StateMachine {
    struct Bytes: WireCodable, Equatable {
        var buffer: ByteBuffer
        func encode(into target: inout ByteBuffer) { target.writeBlock(buffer) }
        init(buffer: ByteBuffer) { self.buffer = buffer }
        init(from reader: inout WireReader) throws(WireError) {
            buffer = try reader.block(limit: Limits.commandBytesMax)
        }
    }
    init(configuration: MachineConfiguration) {}
    init() {}
    mutating func apply(_ command: Bytes, at context: ApplyContext, effects: inout Effects) -> Bytes { command }
    func answer(_ query: Nothing, at context: QueryContext) -> Nothing { query }
}

extension Bench {
    /// Adds a number to the `Adder` cluster and returns the new sum, or `nil` if the command fails.
    func sum(adding number: Int64) async -> Int64? { try? await adder.process(number).reply }

    /// Queries the `Adder` cluster's sum, and returns `nil` if the query fails.
    func sum() async -> Int64? { try? await adder.query(Nothing()) }
}
