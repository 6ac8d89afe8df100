import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the effects that state machines request, and the events that state machines receive.
@Suite struct EffectsTests {
    // MARK: Timers

    @Test func `a timer fires once, and its event reaches all members through the Raft log`() throws {
        let rig = try ScriptedRig()
        #expect(try rig.run("timer t 300") == "did timer")
        rig.fleet.run(milliseconds: 200)
        #expect(try rig.told(1) == [])
        #expect(try rig.allAreTold(["timeout t"]))
        rig.fleet.run(milliseconds: 1_000)
        #expect(try rig.told(2) == ["timeout t"])
    }

    @Test func `a timer can be reset, cancelled, or set to an absolute time of the leader's clock`() throws {
        let rig = try ScriptedRig()
        try rig.run("timer a 300")
        rig.fleet.run(milliseconds: 200)
        try rig.run("timer a 400")
        try rig.run("timer b 100")
        try rig.run("cancel b")
        try rig.run("alarm c \(rig.fleet.trueTime + 200_000_000)")
        try rig.run("alarm past 5")
        rig.fleet.run(milliseconds: 250)
        #expect(try rig.told(1) == ["timeout past", "timeout c"])
        #expect(try rig.allAreTold(["timeout past", "timeout c", "timeout a"]))
    }

    @Test func `the timers of a crashed leader do not fire, and the next leader sets its own timers`() throws {
        let rig = try ScriptedRig()
        try rig.run("timer lost 2000")
        try rig.run("lead timer kept 2500")
        let next = try rig.moveLeader()
        rig.fleet.run(milliseconds: 4_000)
        #expect(try rig.told(next) == ["timeout kept"])
    }

    @Test func `a timer that fires during a failing leadership transfer is delivered afterwards`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let target = leader % 3 + 1
        try rig.run("timer t 50")
        // Partition the target, so that the transfer times out and the leader stays in office.
        for other in 1...3 where other != target { rig.fleet.cut(rig.fleet[target], rig.fleet[other]) }
        let client = rig.client(leader)
        _ = client.ask(
            .transferLeadership(try rig.uid(leader), to: rig.fleet[target].name, timeoutMilliseconds: 1_000))
        #expect(rig.fleet.run { (try? rig.told(leader)) == ["timeout t"] })
    }

    @Test func `a state machine that throws while handling an event halts on all members`() throws {
        let rig = try ScriptedRig()
        try rig.run("timer fatal 10")
        #expect(rig.fleet.run { (1...3).allSatisfy { rig.fleet.server("c", on: $0)?.failure != nil } })
    }

    // MARK: Monitors

    @Test func `a session monitor fires when the session closes, and immediately for an unknown session`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let (ended, ignored) = (try rig.session(at: leader), try rig.session(at: leader))
        try rig.run("watch \(ended)")
        try rig.run("watch \(ignored)")
        try rig.run("unwatch \(ignored)")
        try rig.run("watch 999")
        #expect(try rig.allAreTold(["down 999 unknown"]))
        let client = rig.client(leader)
        #expect(client.response(client.ask(.endSessions(try rig.uid(leader), [ended, ignored]))) == .done)
        #expect(try rig.allAreTold(["down 999 unknown", "down \(ended) ended"]))
    }

    @Test func `the expiry of a monitored session is reported by the leader that is in office then`() throws {
        let rig = try ScriptedRig()
        let session = try rig.session(at: rig.leader)
        try rig.run("lead watch \(session)")
        _ = try rig.moveLeader()
        #expect(rig.fleet.run(atMost: 20_000) { (try? rig.told(rig.leader)) == ["down \(session) ended"] })
        // A leader that is elected after the session has expired monitors an unknown session.
        let last = try rig.moveLeader()
        #expect(rig.fleet.run { (try? rig.told(last))?.last == "down \(session) unknown" })
    }

    @Test func `a node monitor reports the node's status immediately, and again after each change`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = leader % 3 + 1
        let name = rig.fleet[other].name
        try rig.run("node \(name)")
        try rig.run("node \(rig.fleet[leader].name)")
        try rig.run("node stranger")
        let first = ["up \(name)", "up \(rig.fleet[leader].name)", "nodedown stranger"]
        #expect(try rig.allAreTold(first))
        rig.fleet.kill(rig.fleet[other])
        #expect(rig.fleet.run { (try? rig.told(leader)) == first + ["nodedown \(name)"] })
        try rig.fleet.restart(rig.fleet[other])
        #expect(rig.fleet.run { (try? rig.told(leader)) == first + ["nodedown \(name)", "up \(name)"] })
        try rig.run("nonode \(name)")
        rig.fleet.kill(rig.fleet[other])
        rig.fleet.run(milliseconds: 3_000)
        #expect(try rig.told(leader).count == 5)
    }

    // MARK: Commands, handlers, the log

    @Test func `a state machine can append a command whose reply is sent to a session`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        try rig.run("append one")
        let id = try rig.session(at: leader)
        try rig.run("notify two", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        #expect(try rig.allAreTold(["one", "two"]))
        guard case .applied(77, let index, let reply)? = rig.client(leader).events[SessionID(id)]?.first else {
            Issue.record("\(rig.client(leader).events)")
            return
        }
        #expect(try Text(wholePiece: reply) == "did say")
        #expect(index == rig.fleet.server("c", on: leader)?.applied)
    }

    @Test func `a command that a state machine appends during a leadership transfer is not lost`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let target = leader % 3 + 1
        for other in 1...3 where other != target { rig.fleet.cut(rig.fleet[target], rig.fleet[other]) }
        let client = rig.client(leader)
        let server = try #require(rig.fleet.server("c", on: leader))
        var command = ByteBuffer()
        Text("append one").encode(into: &command)
        // Send the command without settling, so that its entry is uncommitted when the transfer begins and is committed
        // during the transfer.
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, into: &buffer)
                CommandBatch.append(correlation: 900, into: &buffer) { buffer in
                    CommandPrefix().encode(into: &buffer)
                    buffer.writeImmutableBuffer(command)
                }
                CommandBatch.setCount(1, from: start, in: &buffer)
            }
        }
        _ = client.ask(
            .transferLeadership(server.uid, to: rig.fleet[target].name, timeoutMilliseconds: 1_000))
        #expect(rig.fleet.run { (try? rig.told(leader)) == ["one"] })
    }

    @Test func `a new leader rechecks all monitored sessions, as the count of ended sessions may restart`() {
        var monitors = MachineMonitors()
        monitors.endsSeen = 1
        monitors.reset(leads: true)
        #expect(monitors.endsSeen == nil)
    }

    @Test func `a state machine can chain 100,000 log reads without overflowing the stack`() throws {
        let rig = try ScriptedRig(1)
        let server = try #require(rig.fleet.server("c", on: 1))
        // Each read requests the next read. If the kernel executed the reads recursively, the stack would overflow.
        @Sendable func read(_ left: Int, _ effects: inout Effects) {
            effects.readLog([LogIndex(1)]) { _, effects in
                if left > 0 { read(left - 1, &effects) } else { effects.append(Text("say end")) }
            }
        }
        var effects = Effects()
        read(100_000, &effects)
        rig.fleet[1].kernel.engine.issue(effects, of: server)
        #expect(try rig.allAreTold(["end"]))
    }

    @Test func `a handler is called only on the leader's node, and not again after a restart`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        try rig.run("call first")
        var argument = ByteBuffer()
        Text("first").encode(into: &argument)
        let server = try ServerID("c@\(rig.fleet[leader].name)")
        #expect(rig.fleet[leader].calls == [HandlerCall(handler: "handler", server: server, argument: argument)])
        rig.fleet.run(milliseconds: 2_000)
        for number in 1...3 { rig.fleet.kill(rig.fleet[number]) }
        for number in 1...3 { try rig.fleet.restart(rig.fleet[number]) }
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") != nil })
        rig.fleet.run(milliseconds: 1_000)
        #expect((1...3).map { rig.fleet[$0].calls.count }.reduce(0, +) == 1)
    }

    @Test func `a log read returns commands, and returns nil for other entries and missing indexes`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        try rig.run("collect")
        let index = try #require(rig.fleet.server("c", on: leader)).applied.rawValue
        try rig.run("read \(index) 1 \(index + 100)")
        #expect(try rig.allAreTold(["collect+nothing+nothing"]))
    }

    @Test func `a log read that names a node is performed only by the member on that node`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let other = leader % 3 + 1
        try rig.run("collect")
        let index = try #require(rig.fleet.server("c", on: leader)).applied.rawValue
        try rig.run("readon \(rig.fleet[other].name) \(index)")
        #expect(rig.fleet.run { rig.recorder.count("cast read_one") == 1 })
        #expect(try rig.aux("call", at: other) == "follower call read_one")
        #expect(try rig.aux("call", at: leader) == "leader call ")
    }

    // MARK: Snapshots from other members

    @Test func `a state machine is notified when another member's snapshot has replaced its state`() throws {
        let rig = try ScriptedRig()
        try rig.run("say a")
        let number = try rig.leader % 3 + 1
        let server = try #require(rig.fleet.server("c", on: number))
        let kernel = rig.fleet[number].kernel
        let index = server.applied + 10
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: index, term: server.core.term, time: 1, machineVersion: 0,
            machine: "scripted", configuration: server.core.configuration, configurationIndex: .zero)
        let file = SnapshotFile(
            directory: SnapshotDirectory(path: "/servers", server: server.uid, cluster: server.creation.clusterID),
            kind: .snapshot, index: index, term: server.core.term, bytes: 100, liveCount: 0)
        let name = SnapshotName(index: index, term: file.term)
        kernel.simulateTransfer(of: name, from: try rig.uid(rig.leader), to: server, awaiting: nil)
        kernel.engine.logs.commitIncomingSnapshot(of: server)
        let commit = try #require(kernel.engine.output.jobs.last)
        kernel.engine.jobEnded(
            StorageOutcome(number: commit.number, server: server.uid, result: .success(.committed(file, metadata, []))))
        let job = try #require(kernel.engine.output.jobs.last)
        guard case .restore(_, let take) = job.work else {
            Issue.record("the machine is not made of it")
            return
        }
        for text in ["a", "b", "c"] {
            var piece = ByteBuffer()
            Text(text).encode(into: &piece)
            try take(.state(piece))
        }
        let follows = rig.recorder.count("follower")
        kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .success(.restored(0))))
        #expect(rig.recorder.count("installed 3 for 1") == 1)
        #expect(server.applied == index)
        _ = kernel.endTurn()
        #expect(rig.recorder.count("follower") == follows + 1)
    }

    // MARK: Roles

    @Test func `state machines are notified of role changes, and only the leader's receives ticks`() throws {
        let rig = try ScriptedRig()
        #expect(rig.recorder.count("recovered") == 3 && rig.recorder.count("follower") >= 3)
        #expect(rig.recorder.count("leader") == 1)
        #expect(rig.recorder.count("preCandidate") >= 1 && rig.recorder.count("candidate") >= 1)
        let before = rig.recorder.count("tick")
        rig.fleet.run(milliseconds: 5_000)
        #expect((4...6).contains(rig.recorder.count("tick") - before))
        _ = try rig.moveLeader()
        #expect(rig.recorder.count("leader") == 2)
        #expect(rig.fleet.run { rig.recorder.count("recovered") == 4 })
        let client = rig.client(try rig.leader)
        _ = client.ask(.deleteCluster(try rig.uid(rig.leader), timeoutMilliseconds: 5_000))
        #expect(rig.fleet.run { (1...3).allSatisfy { rig.fleet.server("c", on: $0) == nil } })
        #expect(rig.recorder.count("endOfLife") == 3)
    }
}
