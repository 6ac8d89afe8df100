import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct StopCheckTests {
    private var sighting: Sighting

    init() throws { sighting = try Sighting() }

    @Test(arguments: [0, 500_000])
    mutating func `a stop is refused if the remaining majority is short of disk space`(free: Int) throws {
        sighting.leaveDisk(free, on: 2)
        let reason = "2 of 3 voters are needed; kv@n2 has too little disk space for new data"
        #expect(try sighting.obstacles(toStopping: 3) == [reason] && sighting.obstacles(toStopping: 1) == [reason])
        #expect(try sighting.obstacles(toStopping: 2).isEmpty)
    }

    @Test mutating func `a stop is refused if the remaining majority can't store entries`() throws {
        sighting.set("out_of_room", on: 2)
        #expect(try sighting.obstacles(toStopping: 3) == ["2 of 3 voters are needed; kv@n2 can't store log entries"])
    }

    @Test mutating func `every node of a full fleet may stop`() throws {
        sighting.leaveDisk(on: 1, 2, 3)
        sighting.leaveMemory(on: 1, 2, 3)
        sighting.set("out_of_room", on: 1, 2, 3)
        sighting.set("durable_index", 5, ofMembers: 3)
        for number in 1...3 { #expect(try sighting.obstacles(toStopping: number).isEmpty) }
    }

    @Test mutating func `a halted cluster can be restarted node by node, but its only working member must stay`() throws
    {
        sighting.setState("halted", of: 1, 2, 3)
        #expect(try sighting.obstacles(toStopping: 1).isEmpty)
        sighting.setState("leader", of: 1)
        #expect(try sighting.obstacles(toStopping: 2).isEmpty && !sighting.obstacles(toStopping: 1).isEmpty)
        sighting.setState("follower", of: 2)
        #expect(try sighting.obstacles(toStopping: 3).isEmpty && !sighting.obstacles(toStopping: 2).isEmpty)
    }

    @Test mutating func `several nodes may stop together only if a majority remains`() throws {
        #expect(try sighting.obstacles(toStopping: 2, 3) == ["2 of 3 voters are needed, and 1 would be left"])
        sighting = try Sighting(voters: 5)
        #expect(try sighting.obstacles(toStopping: 1, 2).isEmpty)
        sighting.set("applied_index", 2, ofMembers: 5)
        #expect(try sighting.obstacles(toStopping: 1, 2) == ["3 of 5 voters are needed; kv@n5 is 7 entries behind"])
    }

    @Test mutating func `a small cluster is worth waiting for only if it is about to grow`() throws {
        sighting = try Sighting(voters: 1, nonVoters: 2)
        func kinds() throws -> [StopCheck.Obstacle.Kind] {
            StopCheck(stopping: [try Sighting.name(1)], in: sighting.fleet, after: sighting.fleet).obstacles.map(\.kind)
        }
        #expect(try kinds() == [.smallCluster])
        sighting.set("short", ofMembers: 1)
        #expect(try kinds() == [.growingCluster])
    }

    @Test mutating func `the remaining voters must reach each other`() throws {
        sighting.cut(2, from: 3)
        #expect(
            try sighting.obstacles(toStopping: 1) == ["2 of 3 voters are needed, and the others don't reach each other"]
        )
    }
}

@Suite struct NodeFaultTests {
    private var sighting: Sighting

    init() throws { sighting = try Sighting() }

    private var faulty: [Int] { (1...3).filter { sighting.fault(of: $0) != nil } }

    @Test mutating func `an isolated node has a fault, also if it can't ask its peers`() throws {
        #expect(faulty.isEmpty)
        sighting.cut(3, from: 1, 2)
        #expect(faulty == [3])
        for number in [1, 2] { try sighting.silence(number) }
        #expect(sighting.fault(of: 3) == "it is not connected to a majority of any of its clusters")
    }

    @Test mutating func `a node that misses only its leader has a fault`() {
        sighting.cut(3, from: 1)
        #expect(faulty == [3] && sighting.fault(of: 3) == "kv@n3 has no contact with its leader")
    }

    @Test mutating func `a full node has a fault only while its peers can write`() {
        sighting.leaveDisk(on: 2)
        #expect(faulty == [2])
        sighting.leaveDisk(on: 3)
        #expect(faulty.isEmpty)
        sighting.set("out_of_room", on: 3)
        #expect(faulty == [3])
        sighting.set("out_of_room", on: 1, 2)
        #expect(faulty.isEmpty)
    }

    @Test mutating func `a halted cluster, or a cluster without a majority, is no fault of a node`() {
        sighting.setState("halted", of: 1, 2, 3)
        #expect(faulty.isEmpty)
        sighting.setState("stopped", of: 1, 2)
        sighting.setState("candidate", of: 3)
        sighting.nodes[3]?.servers[0].leader = nil
        #expect(faulty.isEmpty)
    }
}
