import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// A value whose encoding exceeds the maximum size of a message.
private struct Long: WireCodable {
    init() {}
    init(from reader: inout WireReader) throws(WireError) {}
    func encode(into buffer: inout ByteBuffer) { buffer.writeRepeatingByte(1, count: Limits.commandBytesMax + 1) }
}

/// Tests the messages that state machines send to the clients of sessions.
@Suite struct SessionMessageTests {
    @Test func `a message is sent over the connection that the session's client used most recently`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let id = try rig.session(at: leader)
        let place = CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1)
        try rig.run("send hello", place)
        var hello = ByteBuffer()
        Text("hello").encode(into: &hello)
        #expect(rig.client(leader).events[SessionID(id)] == [.message(hello, .event)])
        // A retried command does not send its message again.
        try rig.run("send hello", place)
        #expect(rig.client(leader).events[SessionID(id)]?.count == 1)
        let second = rig.fleet.client(of: rig.fleet[leader])
        #expect(second.response(second.ask(.keepSessions(try rig.uid(leader), [id]))) == .done)
        try rig.run("send again", CommandPrefix.Session(id: id, serial: 2, lowestOpenSerial: 2))
        #expect(second.events[SessionID(id)]?.count == 1)
        #expect(rig.client(leader).events[SessionID(id)]?.count == 1)
    }

    @Test func `the old leader sends deposed, and the new leader queues messages until the client connects`()
        throws
    {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let id = try rig.session(at: leader)
        let target = leader % 3 + 1
        let client = rig.client(leader)
        _ = client.ask(.transferLeadership(try rig.uid(leader), to: rig.fleet[target].name, timeoutMilliseconds: 2_000))
        #expect(rig.fleet.run { rig.fleet.leader(of: "c") == target })
        #expect(rig.fleet.run { client.events[SessionID(id)] == [.deposed] })
        #expect(rig.fleet.run { rig.fleet.server("c", on: target)?.core.readyToServe ?? false })
        try rig.run("send waiting", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        let next = rig.client(target)
        #expect(next.events.isEmpty)
        #expect(next.response(next.ask(.keepSessions(try rig.uid(target), [id]))) == .done)
        #expect(next.events[SessionID(id)]?.count == 1)
    }

    @Test func `the queue of messages for a session without a connection is bounded`() throws {
        let rig = try ScriptedRig(1)
        let id = try rig.session(at: 1)
        rig.fleet.server("c", on: 1)?.sessions.links.removeAll()
        for serial in 1...1_000 as ClosedRange<UInt64> {
            let text = String(repeating: "x", count: 200)
            try rig.run("send \(text)", CommandPrefix.Session(id: id, serial: serial, lowestOpenSerial: serial))
        }
        let server = try #require(rig.fleet.server("c", on: 1))
        #expect(server.counters.droppedSessionEvents > 600)
        let kept = try #require(server.sessions.queuedEvents[id])
        #expect(UInt64(kept.count) + server.counters.droppedSessionEvents == 1_000)
    }

    @Test func `a local message is sent by the voter on the session's home node, or else by the leader`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let home = leader % 3 + 1
        let id = try rig.session(at: leader, home: "\(rig.fleet[home].name)")
        let local = rig.client(home)
        _ = local.ask(.keepSessions(try rig.uid(home), [id]))
        try rig.run("local near", CommandPrefix.Session(id: id, serial: 1, lowestOpenSerial: 1))
        #expect(rig.fleet.run { local.events[SessionID(id)]?.count == 1 })
        #expect(rig.client(leader).events.isEmpty)
        let stranger = try rig.session(at: leader, home: "elsewhere")
        try rig.run("local far", CommandPrefix.Session(id: stranger, serial: 1, lowestOpenSerial: 1))
        #expect(rig.client(leader).events[SessionID(stranger)]?.count == 1)
    }

    @Test func `a client that does not read its messages is disconnected, and new messages are dropped`() throws {
        let rig = try ScriptedRig(1)
        let session = try rig.session(at: 1)
        let client = rig.client(1)
        let number = try #require(client.link)
        let link = try #require(rig.fleet[1].kernel.engine.links[number])
        func say(_ count: UInt64, from first: UInt64) throws {
            let text = String(repeating: "x", count: 200)
            for serial in first..<first + count {
                try rig.run(
                    "send \(text)", CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial))
            }
        }
        try say(10, from: 1)
        rig.fleet[1].kernel.engine.socketHolds(16 << 20, of: link)
        try say(10, from: 11)
        #expect(!link.closesAfterFlush, "one long answer may be on its way")
        rig.fleet[1].kernel.engine.socketHolds(32 << 20, of: link)
        try say(1, from: 21)
        #expect(link.closesAfterFlush)
        #expect(rig.fleet.server("c", on: 1)?.counters.droppedSessionEvents ?? 0 > 0)
    }

    @Test func `a message that is too long is dropped and reported`() throws {
        let rig = try ScriptedRig(1)
        let id = try rig.session(at: 1)
        let server = try #require(rig.fleet.server("c", on: 1))
        var effects = Effects()
        effects.send(Long(), to: SessionID(id))
        rig.fleet[1].kernel.engine.issue(effects, of: server)
        rig.fleet.settle()
        #expect(rig.client(1).events.isEmpty)
        #expect(rig.fleet[1].events.contains { if case .engine(.effectDropped) = $0 { true } else { false } })
    }

    @Test func `a client is disconnected if a burst of messages exceeds its send buffer limit`() throws {
        let rig = try ScriptedRig(1)
        let id = try rig.session(at: 1)
        let server = try #require(rig.fleet.server("c", on: 1))
        let link = try #require(rig.client(1).link)
        let kernel = rig.fleet[1].kernel
        let event = SessionEvents.Event.message(ByteBuffer(repeating: 1, count: 1 << 20), [])
        for _ in 0..<40 { kernel.engine.sendEvents([event], to: SessionID(id), of: server) }
        #expect(kernel.engine.links[link]?.closesAfterFlush == true)
        #expect(server.counters.droppedSessionEvents >= 1)
        rig.fleet.settle()
        #expect(kernel.engine.links[link] == nil)
    }
}
