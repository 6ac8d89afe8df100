import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

extension KernelFleet {
    /// A fleet that heals, with a second for each minute of the usual waits. It has a node for each letter of `zones`.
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

    /// Starts a managed cluster as `create` does, and waits until the fleet has its catalogue.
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

    /// The members of a cluster as its leader has committed them.
    func members(of name: String = "c") -> ClusterConfiguration? {
        leader(of: name).flatMap { server(name, on: $0)?.core.committedConfiguration }
    }

    /// What the leader of the cluster "c" reports.
    func summary() -> ServerSummary? {
        leader(of: "c").flatMap { self[$0].kernel.servers(after: nil).servers.first { $0.name.description == "c" } }
    }

    /// The numbers of the nodes whose disks have a vote.
    func voters(of name: String = "c") -> [Int] {
        nodes.indices.filter { place in members(of: name)?.voters.contains { $0.nodeID == nodes[place].id } ?? false }
            .map { $0 + 1 }
    }

    /// Gives a node an empty disk, and waits until it has met the others.
    func replaceDisk(_ number: Int) throws {
        if self[number].isRunning { kill(self[number]) }
        try wipe(self[number], as: NodeID(high: 8, low: now.nanoseconds))
        run(milliseconds: 1_200)
    }

    /// Why a node is not ready after a while; `nil` if it is.
    func obstacle(of number: Int, within milliseconds: UInt32 = 3_000) -> String? {
        let response = ask(.awaitReadiness(store: nil), at: number, within: milliseconds)
        return response == .done ? nil : response?.failure?.message ?? "no answer"
    }

    /// The automatic steps of users' clusters, as the logs have them.
    var steps: [String] {
        nodes.flatMap(\.healing).compactMap { event in
            if case .stepTaken(let name, _, _) = event, !name.isCatalogue { "\(event)" } else { nil }
        }
    }
}
