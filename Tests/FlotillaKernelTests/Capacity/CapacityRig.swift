import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// A test fixture of three nodes with simulated files, in which node 1 hosts the initial leader of every cluster.
struct CapacityRig {
    let files: FleetFiles
    var fleet: KernelFleet { files.fleet }

    /// - Parameter isFounded: `false` for a test that fills the memory exactly, because a catalogue needs memory too.
    init(
        _ clusters: KeyValuePairs<String, String>, memory: Int? = nil, logTail: Int = 0, isFounded: Bool = true
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.memoryMaxBytes = memory
        configuration.logTail = logTail
        configuration.snapshotBytes = 8 << 20
        var machines = MachineRegistry.shipped
        machines.register(proven: QueueInMemory.self, as: "queue")
        let fleet = try KernelFleet(3, machines: machines, configuration: configuration, isFounded: isFounded)
        for (name, machine) in clusters { try fleet.start(name, machine: machine, on: [1, 2, 3]) }
        files = try await FleetFiles(fleet)
    }

    static let value = ByteBuffer(repeating: 7, count: 100_000)
    static let message = Queue.Command.enqueue(value)

    static func encoded(_ command: some WireCodable) -> ByteBuffer {
        var bytes = ByteBuffer()
        command.encode(into: &bytes)
        return bytes
    }

    func server(_ name: String, on node: Int) throws -> HostedServer { try #require(fleet.server(name, on: node)) }

    func restart(_ node: Int, memory: Int?) async throws {
        fleet.configuration.memoryMaxBytes = memory
        fleet.kill(fleet[node])
        try await files.restart(node)
        await files.run(milliseconds: 1_000)
    }

    /// Sends a command to the leader of the cluster `name`, and waits for the outcome.
    ///
    /// - Returns: the error if the command was rejected, or `nil` if it succeeded.
    @discardableResult
    func send(
        _ command: some WireCodable, to name: String, features: UInt64 = Hello.noRoomFeature,
        prefix: CommandPrefix = CommandPrefix()
    ) async throws -> FlotillaError? {
        let node = try #require(fleet.leader(of: name))
        let client = fleet.client(of: fleet[node], features: features)
        let number = client.submit([Self.encoded(command)], prefix: prefix, to: try server(name, on: node).uid)[0]
        await files.run(milliseconds: 250)
        #expect(client.results[number] != nil || client.rejections[number] != nil)
        fleet.close(try #require(client.link), of: fleet[node])
        return client.rejections[number]
    }

    func enqueue(_ count: Int, to name: String) async throws {
        for _ in 0..<count { #expect(try await send(Self.message, to: name) == nil) }
    }

    func setFreeDisk(_ bytes: Int, on nodes: Int...) async {
        for node in nodes { fleet[node].kernel.engine.measured(SystemReading(disk: (8 << 20, bytes))) }
        await files.run(milliseconds: 250)
    }
}

/// A queue of version 3, whose messages fill the state's memory and its snapshots.
private struct QueueInMemory: StateMachine {
    static var versions: ClosedRange<MachineVersion> { 0...3 }
    static var hasComparableSnapshots: Bool { true }

    private var queue: Queue

    init(configuration: MachineConfiguration) throws { queue = try Queue(configuration: configuration) }

    var overview: [NamedValue] { queue.overview }
    var estimatedLiveBytes: Int? { queue.estimatedLiveBytes }
    var estimatedMemoryBytes: Int? { queue.estimatedMemoryBytes }

    mutating func apply(_ command: Queue.Command, at context: ApplyContext, effects: inout Effects) -> Queue.Reply {
        queue.apply(command, at: context, effects: &effects)
    }

    func answer(_ query: Queue.Query, at context: QueryContext) -> Queue.Answer { queue.answer(query, at: context) }
    func mayGrow(_ command: Queue.Command) -> Bool { queue.mayGrow(command) }
    func snapshot() -> StateSnapshot? { queue.snapshot() }
    mutating func restore(_ piece: ByteBuffer) throws(WireError) { try queue.restore(piece) }
    mutating func finishRestore() throws(WireError) { try queue.finishRestore() }
}
