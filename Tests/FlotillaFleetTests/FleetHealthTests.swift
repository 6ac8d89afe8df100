import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct FleetHealthTests {
    private var sighting: Sighting

    init() throws { sighting = try Sighting(voters: 3, nonVoters: 1) }

    private var messages: [String] { FleetHealth(sighting.fleet).failures.map(\.message) }

    @Test func `a working fleet has no problems`() {
        #expect(FleetHealth(sighting.fleet).problems.isEmpty && FleetHealth(sighting.fleet).clusterCount == 1)
    }

    @Test mutating func `nodes that advertise the same address are a failure`() {
        sighting.nodes[3]?.node.address = Sighting.address(1)
        #expect(messages == ["nodes n1, n3 all advertise the address n1:1"])
    }

    @Test mutating func `nodes that have never met are a failure, but nodes that know a common node are not`() {
        for number in 1...4 { sighting.nodes[number]?.servers = [] }
        for number in 1...3 { sighting.nodes[number]?.peers.removeAll { "\($0.name)" == "n4" } }
        #expect(sighting.failures.isEmpty)
        sighting.nodes[4]?.peers = []
        #expect(sighting.failures == [.separateFleets])
    }

    @Test mutating func `a leader is healthy only if a majority of the voters confirms it`() throws {
        try sighting.silence(3)
        #expect(sighting.failures == [.unreachable, .incomplete] && sighting.warnings == [.memberMissing])
        try sighting.silence(2)
        #expect(sighting.failures == [.unreachable, .unreachable, .noLeader, .incomplete])
    }

    @Test mutating func `a voter confirms only the leader that it currently follows`() {
        sighting.setState("stopped", of: 3)
        let changes: [(inout Sighting) -> Void] = [
            { $0.set("term", 3, ofMembers: 2) }, { $0.nodes[2]?.servers[0].leader = nil },
            { $0.setState("stopped", of: 2) }, { $0.nodes[1]?.servers[0].membership?.seats[1].isUp = false },
        ]
        for change in changes {
            var changed = self
            change(&changed.sighting)
            #expect(changed.messages == ["cluster kv has no leader: no majority of the voters confirms kv@n1"])
        }
    }

    @Test mutating func `a halted follower is a warning, and a halted leader is no leader`() {
        sighting.setState("halted", of: 2)
        #expect(sighting.failures.isEmpty && sighting.warnings == [.memberHalted])
        sighting.setState("halted", of: 1)
        #expect(messages == ["cluster kv has no leader: 4 running members responded (2 halted)"])
    }

    @Test(arguments: [("out_of_room", HealthProblem.Code.nodeFull), ("disk_stalled", .diskStalled)])
    mutating func `a node that stores nothing is a failure only if the majority needs it`(
        metric: String, warning: HealthProblem.Code
    ) {
        sighting.set(metric, on: 3)
        #expect(sighting.failures.isEmpty && sighting.warnings == [warning])
        sighting.set(metric, on: 2)
        #expect(sighting.failures == [.noWriteQuorum])
    }

    @Test mutating func `a majority needs disk space, and every running voter needs memory`() {
        sighting.leaveDisk(on: 3, 4)
        sighting.leaveMemory(on: 4)
        #expect(sighting.failures.isEmpty)
        sighting.leaveDisk(on: 2)
        #expect(messages == ["cluster kv rejects commands that add data: the data disk is nearly full on n2, n3"])
        sighting.leaveDisk(1 << 30, on: 2)
        sighting.leaveMemory(on: 3)
        #expect(messages == ["cluster kv rejects commands that add data: memory-max-bytes is reached on n3"])
    }

    @Test mutating func `a replaced disk gives no disk space to the member that was lost with the old disk`() throws {
        sighting.nodes[3]?.servers = []
        sighting.leaveDisk(on: 2)
        #expect(sighting.failures.isEmpty)
        var old = Roster.Node(id: NodeID(high: 2, low: 3), name: try Sighting.name(3), address: Sighting.address(3))
        old.mark = .replaced
        let observation = FleetObservation(nodes: Array(sighting.nodes.values), silent: [], roster: Roster([old]))
        #expect(FleetHealth(ObservedFleet(observation)).failures.map(\.code) == [.noRoom])
    }

    @Test mutating func `an application's cluster fails on a full node only once it has rejected a command`() {
        sighting.leaveMemory(on: 2)
        sighting.nodes[1]?.servers[0].machine = "seats"
        #expect(sighting.failures.isEmpty)
        sighting.set("refused_growth_bytes", 30, ofMembers: 1)
        #expect(sighting.failures == [.noRoom])
    }

    @Test mutating func `a small cluster works on full nodes`() {
        sighting.leaveMemory(on: 1, 2, 3)
        sighting.set("state_bytes", 500, ofMembers: 1)
        #expect(sighting.failures.isEmpty)
    }

    @Test mutating func `a cluster fails for as long as the commands that it has rejected do not fit`() {
        sighting.leaveMemory(2 << 20, on: 2)
        #expect(sighting.failures.isEmpty)
        sighting.set("refused_growth_bytes", 3 << 20, ofMembers: 1)
        #expect(sighting.failures == [.noRoom])
        sighting.leaveMemory(4 << 20, on: 2)
        #expect(sighting.failures.isEmpty)
    }

    @Test mutating func `a command that waits longer than clients do is a failure`() {
        sighting.set("oldest_command_nanoseconds", 3_000_000_000, ofMembers: 1)
        #expect(sighting.failures.isEmpty)
        sighting.set("oldest_command_nanoseconds", 12_000_000_000, ofMembers: 1)
        #expect(messages == ["cluster kv does not complete writes: a command has waited 12 seconds on kv@n1"])
    }

    @Test mutating func `a node at its connection limit fails, and the reserve for operators does not count`() {
        sighting.set("max_connections", 100, on: 2)
        sighting.set("connections", 101, on: 2)
        sighting.set("operator_connections", 5, on: 2)
        sighting.set("max_operator_connections", 2, on: 2)
        #expect(sighting.failures.isEmpty)
        sighting.set("max_operator_connections", 1, on: 2)
        #expect(sighting.failures == [.refusesClients])
    }

    @Test mutating func `a cluster at its own limit, an isolated node and a crash loop are only warnings`() {
        sighting.set("tree_max_bytes", 1 << 20, ofMembers: 1)
        sighting.cut(3, from: 1, 2, 4)
        sighting.nodes[1]?.peers[0].values = [NamedValue("recent_restarts", 3)]
        #expect(sighting.failures.isEmpty)
        #expect(Set(sighting.warnings) == [.clusterFull, .isolated, .disconnected, .restartLoop])
    }

    @Test mutating func `a silent endpoint is a failure unless a silent node may explain it`() throws {
        sighting.silent = [.init(name: nil, address: NodeAddress(host: "alias", port: 1), reason: "refused")]
        #expect(sighting.failures == [.unreachable, .incomplete])
        try sighting.silence(3)
        #expect(FleetHealth(sighting.fleet).failures.compactMap(\.node) == ["n3"])
        #expect(sighting.warnings.contains(.unidentifiedEndpoint))
    }

    @Test mutating func `the roster adds nodes that the client does not know, and removes forgotten nodes`() throws {
        try sighting.silence(4)
        var rows = try [4, 5].map {
            Roster.Node(
                id: NodeID(high: 1, low: UInt64($0)), name: try Sighting.name($0), address: Sighting.address($0))
        }
        rows[0].mark = .forgotten
        let observation = FleetObservation(nodes: [], silent: sighting.silent, roster: Roster(rows))
        #expect(ObservedFleet(observation).silentNodes.map(\.name?.description) == ["n5"])
    }

    @Test mutating func `the two voters of a move count as one vote`() throws {
        sighting = try Sighting(voters: 4)
        for seat in [2, 3] { sighting.nodes[1]?.servers[0].membership?.seats[seat].sharesVote = true }
        sighting.setState("stopped", of: 3, 4)
        #expect(sighting.failures.isEmpty)
        sighting.setState("follower", of: 3)
        sighting.setState("stopped", of: 2)
        #expect(sighting.failures == [.noLeader])
    }

    @Test mutating func `a node without a zone is a warning once another node has a zone`() {
        for number in 1...3 { sighting.nodes[number]?.zone = "a" }
        #expect(sighting.failures.isEmpty && FleetHealth(sighting.fleet).warnings.map(\.node) == ["n4"])
    }
}
