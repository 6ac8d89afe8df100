import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a slow or endless job on a worker thread affects only its own member.
@Suite struct SlowJobTests {
    @Test func `no job starts without the setting or for a built-in state machine`() throws {
        let (plain, rig) = (try ScriptedRig(1), try ScriptedRig.withWorkers(nodes: 1))
        (plain.fleet[1].holdsMachineJobs, rig.fleet[1].holdsMachineJobs) = (true, true)
        try rig.fleet.start("counter", on: [1])
        #expect(try plain.run("say a") == "did say" && rig.fleet.add(1, at: 1, of: "counter") == 1)
    }

    @Test func `members share the threads in turn`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        for name in ["d", "e"] { try rig.fleet.start(name, machine: "scripted", on: [1]) }
        try rig.hold("say a")
        let others = try ["d", "e"].map { try rig.send("say a", to: $0) }
        #expect(rig.fleet[1].machineJobs.count == 2)
        let slow = rig.fleet[1].machineJobs.removeFirst()
        rig.release()
        #expect(try others.map(rig.text) == ["did say", "did say"] && slow.call.uid == rig.uid(1))
    }

    @Test func `a leader rejects commands while its job is older than two seconds`() throws {
        let rig = try ScriptedRig.withWorkers()
        try rig.hold("say a")
        rig.fleet.run(milliseconds: 2_200)
        #expect(rig.client(1).rejection(try rig.send("say b"))?.code == .busy)
        rig.release()
        #expect(try rig.leader == 1 && rig.run("say c") == "did say" && rig.allAreTold(["a", "c"]))
    }

    @Test func `a leader rejects commands while its backlog would take two seconds`() throws {
        let rig = try ScriptedRig.withWorkers()
        try rig.member().pace.note(entries: 1, nanoseconds: 900_000_000, isProven: false)
        try rig.hold("say a")
        let later = try rig.client(1).submit(
            Array(repeating: CapacityRig.encoded(Text("say b")), count: 3), to: rig.uid(1))
        #expect(later.map { rig.client(1).rejection($0)?.code } == [nil, .busy, .busy])
        #expect(try rig.client(1).rejection(rig.send("say c"))?.code == .busy)
    }

    @Test func `an endless command halts its member, whose state counts until the job ends`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        let (kernel, server) = (rig.fleet[1].kernel, try rig.member())
        kernel.engine.capacity.states.note(bytes: 1_000_000, history: 0, of: server.slot)
        let command = try rig.hold("say a")
        rig.fleet.run(milliseconds: 2_500)
        #expect(server.failure == nil)
        kernel.machineJobIsOverdue(try #require(rig.fleet[1].machineJobs.first))
        rig.fleet.settle()
        #expect(server.failure?.message.contains("machineCallLimit") == true)
        #expect(
            rig.client(1).rejection(command)?.code == .outcomeUnknown && kernel.engine.capacity.states.bytes > 1_000_000
        )
        rig.release()
        #expect(server.applied < server.core.commitIndex && kernel.engine.capacity.states.bytes < 1_000_000)
        _ = try kernel.deleteCluster(named: ClusterName("c")).get()
        #expect(rig.fleet.run { rig.fleet.server("c", on: 1) == nil })
    }

    @Test func `an endless query fails, and its member restarts`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        try rig.run("say a")
        rig.fleet[1].holdsMachineJobs = true
        let queries = try (0..<2).map { _ in rig.client(1).query(try rig.uid(1), .local) }
        rig.fleet[1].kernel.machineJobIsOverdue(rig.fleet[1].machineJobs.removeFirst())
        #expect(
            rig.fleet.server("c", on: 1)?.failure == nil, "a halted member would reject commands with a final error")
        rig.release()
        #expect(rig.fleet.run { rig.client(1).rejections.count == 2 })
        #expect(queries.map { rig.client(1).rejection($0)?.code } == [.refused, .busy])
        #expect(try rig.allAreTold(["a"]) && rig.member().failure == nil)
    }

    @Test func `after four endless queries, a member rejects queries and still applies commands`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        for _ in 0..<4 {
            rig.fleet[1].holdsMachineJobs = true
            _ = rig.client(1).query(try rig.uid(1), .local)
            rig.fleet[1].kernel.machineJobIsOverdue(rig.fleet[1].machineJobs.removeFirst())
            rig.release()
            rig.fleet.run(milliseconds: 3_000)
        }
        let query = rig.client(1).query(try rig.uid(1), .local)
        #expect(rig.client(1).rejection(query)?.message.contains("runs no more queries") == true)
        #expect(try rig.run("say a") == "did say")
    }

    @Test func `a job that takes seconds delays neither the deletion of its cluster nor the node's readiness`() throws {
        let rig = try ScriptedRig.withWorkers()
        try rig.hold("say a", on: 2)
        #expect(rig.fleet.obstacle(of: 2) == nil)
        _ = try rig.fleet[1].kernel.deleteCluster(named: ClusterName("c")).get()
        #expect(rig.fleet.run { (1...3).allSatisfy { rig.fleet.server("c", on: $0) == nil } })
    }

    @Test func `sixteen abandoned jobs are replaced by new threads`() throws {
        var (workers, jobs) = (MachineWorkers(count: 1), [MachineJob]())
        for flow in (1...18).map(Flow.init(index:)) {
            workers.request(.apply, for: flow)
            guard workers.next() != nil else { break }
            let job = MachineJob(
                QueryRun([], at: QueryContext(index: 0, term: 0, machineVersion: 0)), on: AbsentMachine(),
                of: .none)
            workers.add(MachineWorkers.Loan(job, flow: flow, leadingTerm: nil, stateBytes: 0))
            _ = workers.abandon(flow)
            jobs.append(job)
        }
        #expect(workers.isWaiting(Flow(index: 18)) && !workers.areAllStuck)
        #expect(jobs.count == 17 && jobs.compactMap(workers.markOverdue).isEmpty && workers.areAllStuck)
    }

    @Test func `near a capacity limit, commands and the end of their session wait for the job`() async throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        let session = try rig.session(at: 1)
        try rig.hold("say a")
        rig.fleet[1].kernel.engine.measured(SystemReading(disk: (8 << 20, 0)))
        rig.fleet.run(milliseconds: 250)
        let server = try rig.member()
        let last = server.core.lastIndex
        let command = try rig.send("say b", CommandPrefix.Session(id: session, serial: 1, lowestOpenSerial: 1))
        #expect(!rig.fleet[1].kernel.engine.end([session], of: server) && server.core.lastIndex == last)
        rig.release()
        #expect(rig.text(command) != nil || rig.client(1).rejection(command)?.code == .busy)
        #expect(rig.fleet[1].kernel.engine.end([session], of: server))
    }
}
