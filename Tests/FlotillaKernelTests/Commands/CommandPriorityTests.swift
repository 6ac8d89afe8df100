import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Commands of low and normal priority.
@Suite struct CommandPriorityTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        server = try #require(fleet.server("c", on: leader))
        client = fleet.client(of: fleet[leader])
    }

    /// Sends a frame of additions, without running the fleet afterwards.
    private func send(_ count: Int, _ priority: CommandPriority, from first: UInt64) {
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, priority: priority, into: &buffer)
                for number in 0..<count {
                    CommandBatch.append(correlation: first + UInt64(number), into: &buffer) { buffer in
                        CommandPrefix().encode(into: &buffer)
                        buffer.writeImmutableBuffer(TestClient.addition(1))
                    }
                }
                CommandBatch.setCount(count, from: start, in: &buffer)
            }
        }
    }

    private func index(_ number: UInt64) -> LogIndex { client.results[number]?.index ?? .zero }

    @Test func `normal commands overtake low-priority commands, which stay in order`() {
        send(40, .low, from: 1_000)
        send(3, .normal, from: 2_000)
        fleet.settle()
        let low = (0..<40).map { index(1_000 + $0) }
        #expect(low == low.sorted() && Set(low).count == 40 && low[0] > .zero)
        #expect(index(2_002) < low[0], "they came later and stand before")
        #expect(client.number(1_039) == 43)
    }

    @Test func `a session's closing is reported after all of its low-priority commands are applied`() throws {
        let rig = try ScriptedRig()
        let leader = try rig.leader
        let (client, uid, session) = (rig.client(leader), try rig.uid(leader), try rig.session(at: leader))
        try rig.run("watch \(session)")
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: uid, priority: .low, into: &buffer)
                for serial in 1...40 as ClosedRange<UInt64> {
                    let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: 1)
                    CommandBatch.append(correlation: 5_000 + serial, into: &buffer) { buffer in
                        CommandPrefix(session: place).encode(into: &buffer)
                        Text("say \(serial)").encode(into: &buffer)
                    }
                }
                CommandBatch.setCount(40, from: start, in: &buffer)
            }
        }
        // Close the session while more commands are queued than one event loop turn appends.
        #expect(client.response(client.ask(.endSessions(uid, [session]))) == .done)
        #expect(try rig.allAreTold((1...40).map { "\($0)" } + ["down \(session) ended"]))
    }

    @Test func `each turn appends 16 low-priority commands, and normal commands overtake the rest`() {
        send(40, .low, from: 1_000)
        // Run exactly one event loop turn on the leader's node.
        _ = fleet[leader].kernel.endTurn()
        #expect(server.lowPriority.count == 24)
        send(1, .normal, from: 2_000)
        fleet.settle()
        #expect(index(2_000) > index(1_015) && index(2_000) < index(1_016))
        #expect(server.lowPriority.isEmpty)
    }

    @Test func `a low-priority command is rejected during a leadership transfer`() throws {
        let target = leader % 3 + 1
        for node in fleet.nodes { node.hasPromptDisk = false }
        fleet[leader].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: target)).uid)
        fleet.settle()
        send(1, .low, from: 500)
        fleet.settle()
        #expect(client.rejection(500)?.code == .transferring, "as any other that comes meanwhile")
        for node in fleet.nodes {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run(atMost: 3_000) { fleet.leader(of: "c") == target })
    }

    @Test func `a deposed leader rejects its queued low-priority commands`() throws {
        send(40, .low, from: 1_000)
        _ = fleet[leader].kernel.endTurn()
        #expect(server.lowPriority.count == 24)
        let member = try #require(fleet.server("c", on: leader % 3 + 1)).uid
        let later = ReadRound(term: Term(server.core.term.rawValue + 5), round: 1)
        fleet[leader].kernel.engine.step(server, .message(.readRoundReply(later), from: member))
        #expect(server.core.role == .follower)
        fleet.settle()
        #expect(server.lowPriority.isEmpty)
        #expect(client.rejection(1_020)?.code == .notLeader && client.rejection(1_039)?.code == .notLeader)
    }

    @Test func `low-priority commands count towards the connection's limit until they have a reply`() throws {
        let number = try #require(client.link)
        let link = try #require(fleet[leader].kernel.engine.links[number])
        send(30, .low, from: 1_000)
        #expect(link.openCommands == 30 && link.openCommandBytes > 0)
        fleet.settle()
        #expect(link.openCommands == 0 && link.openCommandBytes == 0)
        send(Limits.openCommandsPerConnection, .low, from: 10_000)
        send(1, .normal, from: 9_000)
        #expect(client.rejection(9_000) == nil)
        fleet.settle()
        #expect(client.rejection(9_000)?.code == .busy)
        #expect(fleet.run(atMost: 5_000) { link.openCommands == 0 })
        #expect(server.lowPriority.isEmpty && link.openCommandBytes == 0)
    }

    @Test func `trailing bytes in a low-priority frame are released once its commands are appended`() throws {
        let kernel = fleet[leader].kernel
        let number = try #require(client.link)
        let link = try #require(kernel.engine.links[number])
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, priority: .low, into: &buffer)
                CommandBatch.append(correlation: 80, into: &buffer) { buffer in
                    CommandPrefix().encode(into: &buffer)
                    buffer.writeImmutableBuffer(TestClient.addition(1))
                }
                CommandBatch.setCount(1, from: start, in: &buffer)
                buffer.writeRepeatingByte(0, count: 100)
            }
        }
        fleet.settle()
        #expect(client.number(80) == 1)
        #expect(link.openCommandBytes == 0)
        #expect(kernel.engine.entryMemory.bytes == server.table.byteCount)
    }

    @Test func `a malformed low-priority command closes the connection, but earlier commands apply`() throws {
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, priority: .low, into: &buffer)
                for number in 0..<2 {
                    let item = buffer.writerIndex
                    CommandBatch.append(correlation: 70 + UInt64(number), into: &buffer) { buffer in
                        CommandPrefix().encode(into: &buffer)
                        buffer.writeImmutableBuffer(TestClient.addition(1))
                    }
                    if number == 1 { buffer.setInteger(UInt32(7), at: item + 4) }
                }
                CommandBatch.setCount(2, from: start, in: &buffer)
            }
        }
        fleet.settle()
        let link = try #require(client.link)
        #expect(fleet[leader].kernel.engine.links[link] == nil)
        #expect(server.lowPriority.isEmpty)
        let other = fleet.client(of: fleet[leader])
        #expect(other.number(other.query(server.uid, .consistent)) == 1)
    }

    @Test func `an unknown priority is a protocol error`() {
        var buffer = ByteBuffer()
        buffer.writeFrame(.commands) { buffer in
            CommandBatch.begin(target: server.uid, into: &buffer)
            buffer.setInteger(UInt32(2), at: buffer.writerIndex - 4, endianness: .little)
        }
        #expect(throws: WireError.self) {
            guard let link = client.link else { return }
            try fleet[leader].kernel.engine.receive(&buffer, on: link)
        }
    }
}
