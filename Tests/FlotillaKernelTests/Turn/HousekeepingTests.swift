import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that the periodic checks do almost no work for idle members, of which a node may have thousands.
@Suite struct HousekeepingTests {
    @Test func `idle members are not on the lists for periodic checks, and cause no disk writes`() throws {
        let fleet = try KernelFleet(3)
        for number in 0..<40 { try fleet.start("c\(number)", on: [1, 2, 3]) }
        fleet.run(milliseconds: 3_000)
        let written = fleet.nodes.map(\.log.count)
        for node in fleet.nodes {
            #expect(node.kernel.engine.trackedServers.isEmpty)
            #expect(node.kernel.engine.unrecordedServers.isEmpty)
            #expect(node.kernel.engine.dirtyServers.isEmpty)
        }
        fleet.run(milliseconds: 3_000)
        #expect(fleet.nodes.map(\.log.count) == written)
    }

    @Test func `obsolete election timeouts are removed from the deadline heap`() throws {
        let fleet = try KernelFleet(3)
        for number in 0..<40 { try fleet.start("c\(number)", on: [1, 2, 3]) }
        fleet.run(milliseconds: 1_000)
        for node in fleet.nodes { #expect(node.kernel.engine.deadlines.earliest == nil) }
        fleet.kill(fleet[1])
        #expect(fleet.run { (0..<40).allSatisfy { fleet.leader(of: "c\($0)") != nil } })
    }

    @Test func `the periodic sweep skips an idle follower until it becomes leader`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 3_000)
        let leader = try #require(fleet.leader(of: "c"))
        func idleNodes() -> [Int] {
            (1...3).filter { number in
                fleet.server("c", on: number).map { fleet[number].kernel.engine.sweep.isIdle($0.slot) } ?? false
            }
        }
        #expect(idleNodes() == (1...3).filter { $0 != leader })
        fleet.kill(fleet[leader])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        fleet.run(milliseconds: 2_000)
        let next = try #require(fleet.leader(of: "c"))
        #expect(!idleNodes().contains(next), "the state machine of a leader gets ticks")
    }

    @Test func `a member is checked for timeouts only while a request waits for it`() throws {
        let fleet = try KernelFleet(3)
        for number in 0..<5 { try fleet.start("c\(number)", on: [1, 2, 3]) }
        fleet.run(milliseconds: 2_000)
        let leader = try #require(fleet.leader(of: "c3"))
        let server = try #require(fleet.server("c3", on: leader))
        let kernel = fleet[leader].kernel
        let client = fleet.client(of: fleet[leader])
        let entry = AppliedEntry(index: server.applied + 9, term: .zero)
        let waiting = client.ask(.awaitApplied(server.uid, entry, timeoutMilliseconds: 500))
        #expect(kernel.engine.trackedServers.map(\.uid) == [server.uid])
        fleet.run(milliseconds: 400)
        #expect(client.response(waiting) == nil)
        fleet.run(milliseconds: 200)
        guard case .error(let error)? = client.response(waiting) else {
            Issue.record("it waits on")
            return
        }
        #expect(error.code == .timeout)
        #expect(kernel.engine.trackedServers.isEmpty)
    }

    @Test func `stopping a member fails its waiting request and ends its periodic checks`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let server = try #require(fleet.server("c", on: 2))
        let client = fleet.client(of: fleet[2])
        let entry = AppliedEntry(index: server.applied + 9, term: .zero)
        let waiting = client.ask(.awaitApplied(server.uid, entry, timeoutMilliseconds: 500))
        #expect(fleet[2].kernel.stopServer(of: try ClusterName("c")) == nil)
        fleet.run(milliseconds: 2_000)
        guard case .error(let error)? = client.response(waiting) else {
            Issue.record("it waits on")
            return
        }
        #expect(error.code == .unknownServer)
        #expect(fleet[2].kernel.engine.trackedServers.isEmpty)
        #expect(fleet[2].kernel.engine.unrecordedServers.isEmpty)
    }

    // MARK: Once a second

    @Test(arguments: [0, 1, 3, 40, 10_000]) func `each member is visited once per second, a few at a time`(
        count: Int
    ) {
        var now = Instant(nanoseconds: 7)
        var sweep = Sweep(now: now)
        var turns = [Int](repeating: 0, count: count)
        var most = 0
        for _ in 0..<120 {
            now = now + .milliseconds(25)
            let places = sweep.advance(to: now, of: count)
            most = max(most, places.count)
            for place in places { turns[place] += 1 }
        }
        #expect(turns.allSatisfy { $0 == 3 })
        #expect(most <= count / 40 + 1)
    }

    @Test func `after a long pause, the sweep does not visit any member twice`() {
        var sweep = Sweep(now: .zero)
        #expect(sweep.advance(to: Instant(nanoseconds: 500_000_000), of: 10) == 0..<5)
        #expect(sweep.advance(to: Instant(nanoseconds: 9_000_000_000), of: 12) == 5..<12)
        #expect(sweep.advance(to: Instant(nanoseconds: 9_100_000_000), of: 12) == 0..<1)
    }
}
