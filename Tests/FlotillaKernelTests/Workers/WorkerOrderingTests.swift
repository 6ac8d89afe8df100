import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the order of a member's work around a job on a worker thread.
@Suite struct WorkerOrderingTests {
    @Test func `a command counts as applied and is answered when its job has ended`() throws {
        let rig = try ScriptedRig.withWorkers()
        let applied = try rig.member().applied
        let (first, second) = (try rig.hold("say a"), try rig.send("say b"))
        #expect(try rig.member().applied == applied && rig.text(first) == nil && rig.fleet[1].machineJobs.count == 1)
        rig.release()
        #expect(rig.text(first) == "did say" && rig.text(second) == "did say")
        #expect(try rig.allAreTold(["a", "b"]))
    }

    @Test func `queries, closures and commands for the auxiliary state wait for the job`() throws {
        let rig = try ScriptedRig.withWorkers()
        try rig.hold("say a")
        let queries = try [QueryConsistency.consistent, .local].map { rig.client(1).query(try rig.uid(1), $0) }
        let aux = rig.client(1).ask(.auxCommand(try rig.uid(1), CapacityRig.encoded(Text("x")), .ask))
        var seen: [String]?
        rig.fleet[1].kernel.engine.look(at: try ClusterName("c"), .local, timeout: .seconds(5)) {
            seen = ((try? $0.get())?.machine as? MachineHost<Scripted>)?.state.told ?? []
        }
        rig.fleet.run(milliseconds: 100)
        #expect(queries.compactMap(rig.text).isEmpty && rig.client(1).response(aux) == nil && seen == nil)
        rig.release()
        #expect(queries.map(rig.text) == ["a", "a"] && seen == ["a"])
        #expect(rig.client(1).response(aux) == .auxReply(CapacityRig.encoded(Text("leader x "))))
    }

    @Test func `one job answers the queries of all connections, and neither queries nor commands starve`() throws {
        let rig = try ScriptedRig.withWorkers()
        let (uid, clients) = (try rig.uid(1), (0..<3).map { _ in rig.fleet.client(of: rig.fleet[1]) })
        try rig.hold("say a")
        var kinds: [MachineCall] = []
        for _ in 0..<6 {
            try rig.send("say b")
            for client in clients { _ = client.query(uid, .local) }
            kinds += rig.fleet[1].machineJobs.map(\.call.call)
            let before = clients.map(\.results.count)
            rig.fleet[1].endMachineJobs()
            rig.fleet.settle()
            if kinds.last == .query { #expect(zip(clients, before).allSatisfy { $0.results.count > $1 }) }
        }
        #expect(kinds.count { $0 == .query } >= 2 && kinds.count { $0 == .apply } >= 2, "\(kinds)")
    }

    @Test func `a member that is elected during a job does not repeat the effects of its leadership`() throws {
        let rig = try ScriptedRig.withWorkers()
        try rig.run("lead call again")
        try rig.hold("call again", on: 2)
        rig.fleet[1].kernel.transferLeadership(of: try rig.member(), to: try rig.uid(2))
        try #require(rig.fleet.run { rig.fleet.leader(of: "c") == 2 })
        #expect(rig.fleet[2].calls.isEmpty)
        rig.release(2)
        #expect(rig.fleet[2].calls.count == 1)
    }

    @Test func `the ticks during a job become one tick after the job`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        try rig.hold("aux first")
        let before = rig.recorder.all.count
        rig.fleet.run(milliseconds: 3_000)
        rig.release()
        #expect(rig.recorder.all[before...] == ["aux applied", "cast first", "aux tick", "tick"])
    }

    @Test func `a snapshot is taken after the job, and includes its entries`() async throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        let files = try await FleetFiles(rig.fleet)
        try rig.hold("say a")
        let request = rig.client(1).ask(.takeSnapshot(try rig.uid(1), timeoutMilliseconds: 5_000))
        // This check also runs when no entry is being applied.
        rig.fleet[1].kernel.engine.takeSnapshotIfDue(of: try rig.member())
        await files.run(milliseconds: 100)
        #expect(rig.client(1).response(request) == nil)
        rig.release()
        #expect(await files.run { rig.client(1).response(request) == .done })
        #expect(try rig.member().log.floorIndex == rig.member().core.lastIndex)
    }

    @Test func `a received snapshot replaces the state after the job`() async throws {
        let rig = try ScriptedRig.withWorkers { ($0.logTail, $0.flushBytes) = (0, 1) }
        let files = try await FleetFiles(rig.fleet)
        try rig.hold("say a", on: 3)
        for other in 1...2 { rig.fleet.cut(rig.fleet[3], rig.fleet[other]) }
        try rig.run("say b")
        await files.run(milliseconds: 500)
        for other in 1...2 { await files.snapshot(on: other) }
        rig.fleet.heal()
        let server = try rig.member(3)
        #expect(await files.run { server.restore.isRunning })
        await files.run(milliseconds: 200)
        rig.release(3)
        #expect(await files.run { server.hasMachine })
        #expect(try rig.recorder.count("installed 2 for 1") == 1 && rig.allAreTold(["a", "b"]))
    }

    @Test func `the result of a job is discarded if its member was restarted`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        let command = try rig.hold("call once")
        #expect(rig.fleet[1].kernel.restartServer(of: try ClusterName("c")) == nil)
        #expect(rig.fleet.run { rig.fleet[1].machineJobs.count == 2 })
        #expect(rig.client(1).rejection(command)?.code == .outcomeUnknown)
        let applied = try rig.member().applied
        let abandoned = rig.fleet[1].machineJobs.removeFirst()
        abandoned.run { 0 }
        rig.fleet[1].kernel.engine.machineJobEnded(abandoned)
        #expect(try rig.member().isLent && rig.member().applied == applied)
        rig.release()
        #expect(rig.fleet.run { rig.fleet.server("c", on: 1)?.core.readyToServe == true })
        #expect(try rig.run("say a") == "did say" && rig.fleet[1].calls.count <= 1)
    }

    @Test func `the deletion of a cluster waits for the job, and then notifies the state machine`() throws {
        let rig = try ScriptedRig.withWorkers(nodes: 1)
        try rig.hold("say a")
        _ = try rig.fleet[1].kernel.deleteCluster(named: ClusterName("c")).get()
        rig.fleet.settle()
        rig.fleet[1].endMachineJobs()
        rig.fleet.settle()
        // A query takes the state machine immediately after the last entry.
        let server = try rig.member()
        rig.fleet[1].endMachineJobs()
        _ = server.lendMachine(at: rig.fleet.now)
        #expect(!rig.fleet[1].kernel.deleteIfClusterEnded(server))
        server.machine = try #require(server.lentMachine).original
        rig.release()
        #expect(rig.fleet.server("c", on: 1) == nil && rig.recorder.count("endOfLife") == 1)
    }
}
