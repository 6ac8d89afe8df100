import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

extension KernelFleet {
    /// Creates a fleet with automatic healing, in which each minute of the default healing delays takes one second. The
    /// fleet has one node for each character of `zones`, which names the node's zone.
    static func healing(
        _ zones: String, machines: MachineRegistry = .shipped, _ change: (inout KernelConfiguration) -> Void = { _ in }
    ) throws -> KernelFleet {
        var configuration = KernelConfiguration()
        configuration.stableAfter = .seconds(1)
        configuration.replaceAfter = .seconds(30)
        configuration.rebuildAfter = .seconds(10)
        change(&configuration)
        let fleet = try KernelFleet(
            zones.count, machines: machines, configuration: configuration, heals: true, zones: zones)
        fleet.run(milliseconds: 200)
        return fleet
    }

    @discardableResult
    func ask(
        _ action: HealingRequest.Action, at number: Int, within milliseconds: UInt32 = 5_000,
        as speaker: Speaker = .anybody
    ) -> ClientResponse? {
        let client = client(of: self[number], as: speaker)
        let request = HealingRequest(action, timeoutMilliseconds: milliseconds)
        client.send { $0.writeFrame(number: HealingRequest.frameType, correlation: 1, request.encodeBody) }
        return answer(to: Pending(client: client, correlation: 1))
    }

    func search(_ name: String = "c", size: UInt8 = 3, at number: Int) throws -> ClusterSearch {
        try #require(ask(.fleet(.findCluster(try ClusterName(name), size: size)), at: number)?.search)
    }

    /// Creates a managed cluster in the same way as the SDK's `create`, and waits until the fleet has a catalogue.
    func create(
        _ name: String = "c", machine: String = "counter", size: Int = 3, on numbers: [Int]? = nil, at number: Int = 1
    ) throws {
        let search = try search(name, size: UInt8(size), at: number)
        try #require(search.holder == nil && search.obstacle == "")
        var request = ClientRequest.StartCluster(
            cluster: ClusterID(
                high: Placement.rank(of: self[number].name, for: try ClusterName(name)), low: now.nanoseconds),
            name: try ClusterName(name), machine: machine,
            machineConfiguration: ByteBuffer(), nodes: numbers?.map { self[$0].name } ?? search.proposal,
            timeoutMilliseconds: 5_000)
        request.mode = .chosen
        request.intent = Intent(voters: size, isManaged: true)
        let first = try #require(nodes.lastIndex { $0.name == request.nodes[0] && $0.isRunning })
        try #require(ask(.startCluster(request), at: first + 1)?.failure == nil)
        try #require(run { hasCatalogue(at: number) })
    }

    func hasCatalogue(at number: Int) -> Bool { self[number].kernel.registrar.target != nil }

    /// Returns the committed configuration of the cluster's leader, or `nil` if there is no leader.
    func members(of name: String = "c") -> ClusterConfiguration? {
        leader(of: name).flatMap { server(name, on: $0)?.core.committedConfiguration }
    }

    /// Returns the `ServerSummary` of the leader of the cluster `c`.
    func summary() -> ServerSummary? {
        leader(of: "c").flatMap { self[$0].kernel.servers(after: nil).servers.first { $0.name.description == "c" } }
    }

    /// Returns the numbers of the nodes whose current data directory hosts a voter of the cluster.
    func voters(of name: String = "c") -> [Int] {
        nodes.indices.filter { place in members(of: name)?.voters.contains { $0.nodeID == nodes[place].id } ?? false }
            .map { $0 + 1 }
    }

    /// Restarts a node with an empty data directory, and waits long enough for it to connect to the other nodes.
    func replaceDisk(_ number: Int) throws {
        if self[number].isRunning { kill(self[number]) }
        try wipe(self[number], as: NodeID(high: 8, low: now.nanoseconds))
        run(milliseconds: 1_200)
    }

    /// Waits for a node to become ready, and returns the reason if it does not, or `nil` if the node is ready.
    func obstacle(of number: Int, within milliseconds: UInt32 = 3_000) -> String? {
        let response = ask(.awaitReadiness(store: nil), at: number, within: milliseconds)
        return response == .done ? nil : response?.failure?.message ?? "no answer"
    }

    /// Descriptions of the healing steps that the nodes have logged for all clusters except the catalogue.
    var steps: [String] {
        nodes.flatMap(\.events).compactMap { event in
            guard case .stepTaken(let name, let step, let reason) = event, !name.isCatalogue else { return nil }
            return "\(step.description(in: name)), because \(reason)"
        }
    }
}
