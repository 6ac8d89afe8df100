import FlotillaFleet
import FlotillaWire

/// The overviews of a healthy fleet with the cluster "kv", which tests then spoil. The leader is on n1.
struct Sighting {
    var nodes: [Int: NodeOverview] = [:]
    var silent: [FleetObservation.Silence] = []

    static func name(_ number: Int) throws -> NodeName { try NodeName("n\(number)") }
    static func address(_ number: Int) -> NodeAddress { NodeAddress(host: "n\(number)", port: 1) }

    init(voters: Int = 3, nonVoters: Int = 0) throws {
        let numbers = 1...voters + nonVoters
        let seats = try numbers.map { ReportedMembership.Seat(node: try Self.name($0), isVoter: $0 <= voters) }
        for number in numbers {
            let values: KeyValuePairs<String, UInt64> = [
                "term": 2, "commit_index": 9, "durable_index": 9, "applied_index": 9, "live_bytes": 1 << 20,
                "state_bytes": 1 << 20, "intended_voters": UInt64(voters),
            ]
            var server = NodeOverview.Server(
                id: try ServerID("kv@n\(number)"), uid: .none, cluster: try ClusterName("kv"), machine: "kv",
                state: number == 1 ? "leader" : number <= voters ? "follower" : "nonVoter",
                leader: try ServerID("kv@n1"),
                note: "", values: values.map { NamedValue($0.key, $0.value) })
            server.membership = ReportedMembership(cluster: ClusterID(high: 1, low: 1), seats: seats)
            nodes[number] = NodeOverview(
                node: Hello.Node(
                    id: NodeID(high: 1, low: UInt64(number)), name: try Self.name(number), incarnation: Incarnation(1),
                    address: Self.address(number)), values: [],
                peers: try numbers.filter { $0 != number }.map {
                    NodeOverview.Peer(name: try Self.name($0), address: Self.address($0), isUp: true, values: [])
                }, servers: [server])
        }
    }

    mutating func set(_ metric: String, _ value: UInt64 = 1, on numbers: Int...) {
        for number in numbers { nodes[number]?.values.insert(NamedValue(metric, value), at: 0) }
    }

    mutating func set(_ metric: String, _ value: UInt64 = 1, ofMembers numbers: Int...) {
        for number in numbers { nodes[number]?.servers[0].values.insert(NamedValue(metric, value), at: 0) }
    }

    mutating func setState(_ state: String, of numbers: Int...) {
        for number in numbers { nodes[number]?.servers[0].state = state }
    }

    /// Returns a resource of which `bytes` are free. Clusters of up to 100 kB may use a reserve of 10 MB.
    static func space(_ bytes: Int) -> FreeCapacity.Space {
        FreeCapacity.Space(freeBytes: bytes, bytesWithReserve: bytes + 10_000_000, smallBytes: 100_000)
    }

    mutating func leaveDisk(_ bytes: Int = 0, on numbers: Int...) {
        for number in numbers { nodes[number]?.freeCapacity.disk = Self.space(bytes) }
    }

    mutating func leaveMemory(_ bytes: Int = 0, on numbers: Int...) {
        for number in numbers { nodes[number]?.freeCapacity.memory = Self.space(bytes) }
    }

    mutating func cut(_ one: Int, from others: Int...) {
        for (near, far) in others.flatMap({ [(one, $0), ($0, one)] }) {
            guard let position = nodes[near]?.peers.firstIndex(where: { "\($0.name)" == "n\(far)" }) else { continue }
            nodes[near]?.peers[position].isUp = false
            if far == 1 { nodes[near]?.servers[0].leader = nil }
        }
    }

    mutating func silence(_ number: Int) throws {
        nodes[number] = nil
        silent.append(.init(name: try Self.name(number), address: Self.address(number), reason: "it is down"))
    }

    var fleet: ObservedFleet { ObservedFleet(FleetObservation(nodes: Array(nodes.values), silent: silent)) }
    var failures: [HealthProblem.Code] { FleetHealth(fleet).failures.map(\.code) }
    var warnings: [HealthProblem.Code] { FleetHealth(fleet).warnings.map(\.code) }

    func obstacles(toStopping numbers: Int...) throws -> [String] {
        StopCheck(stopping: Set(try numbers.map(Self.name)), in: fleet, after: fleet).obstacles.map(\.reason)
    }

    /// Returns what the readiness probe of a node reports.
    func fault(of number: Int) -> String? {
        guard let node = nodes[number] else { return "it is down" }
        return NodeFault.find(in: node)
            ?? (NodeFault.isSuspected(in: node) ? NodeFault.find(of: node.node.name, in: fleet) : nil)
    }
}
