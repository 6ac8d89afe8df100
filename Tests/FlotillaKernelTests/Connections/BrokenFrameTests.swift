import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that malformed and truncated frames are rejected with an error, without a trap and without allocating the
/// memory that their length fields claim.
@Suite struct BrokenFrameTests {
    /// Returns a `commands` frame with one valid command, followed by the bytes that `broken` writes.
    private func frame(to server: ServerUID, count: UInt32 = 2, _ broken: (inout ByteBuffer) -> Void) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeFrame(.commands) { buffer in
            let start = buffer.writerIndex
            CommandBatch.begin(target: server, into: &buffer)
            CommandBatch.append(correlation: 1, into: &buffer) { buffer in
                CommandPrefix().encode(into: &buffer)
                buffer.writeLittle(Int64(5))
            }
            broken(&buffer)
            buffer.setInteger(count, at: start + 16, endianness: .little)
        }
        return buffer
    }

    private func refusal(count: UInt32 = 2, _ broken: (inout ByteBuffer) -> Void) throws -> (WireError?, HostedServer) {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let link = try #require(client.link)
        var bytes = frame(to: server.uid, count: count, broken)
        var refusal: WireError?
        do throws(WireError) { try fleet[1].kernel.engine.receive(&bytes, on: link) } catch { refusal = error }
        fleet.settle()
        // Send another command, so that the caller can check that the member still works and has applied the command
        // before the malformed item.
        let another = fleet.client(of: fleet[1])
        _ = another.add(1, to: server.uid)
        return (refusal, server)
    }

    @Test(arguments: [0xffff_ffff, 0x7fff_ffff, 9_000_000, 100] as [UInt32])
    func `a command whose length field exceeds the frame is rejected`(length: UInt32) throws {
        let (error, server) = try refusal { buffer in
            buffer.writeLittle(length)
            buffer.writeLittle(UInt32(0))
            buffer.writeLittle(UInt64(2))
            buffer.writeRepeatingByte(1, count: 20)
        }
        #expect(error?.code == .malformed)
        #expect(server.applied == 3, "the noop, the good command and the one after")
    }

    @Test func `an oversized command is rejected without affecting the other commands in its frame`() throws {
        var configuration = KernelConfiguration()
        configuration.commandBytes = 1_000
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        let long = ByteBuffer(repeating: 1, count: 1_000)
        for priority in [CommandPriority.normal, .low] {
            let numbers = client.submit(
                [long, TestClient.addition(1), long, long, TestClient.addition(1), long], priority: priority,
                to: server.uid)
            fleet.run(milliseconds: 100)
            #expect(numbers.map { client.results[$0] != nil } == [false, true, false, false, true, false])
            #expect(numbers.filter { client.rejections[$0]?.code == .tooLarge }.count == 4)
        }
        #expect(client.number(client.query(server.uid, .consistent)) == 4)
    }

    @Test func `a frame with a wrong command count is rejected`() throws {
        #expect(
            try refusal(count: 3) { CommandBatch.append(correlation: 2, into: &$0) { $0.writeLittle(UInt32(1)) } }.0
                != nil)
        #expect(try refusal(count: 0xffff_ffff) { _ in }.0?.code == .limit)
    }

    @Test func `a wrong checksum and an unknown prefix are refused`() throws {
        let (checksum, _) = try refusal { buffer in
            let start = buffer.writerIndex
            CommandBatch.append(correlation: 2, into: &buffer) { $0.writeLittle(UInt64(1)) }
            buffer.setInteger(UInt32(0), at: start + 4, endianness: .little)
        }
        #expect(checksum?.message.contains("checksum") == true)
        let (prefix, _) = try refusal { CommandBatch.append(correlation: 2, into: &$0) { $0.writeLittle(UInt64.max) } }
        #expect(prefix?.message.contains("prefix") == true)
        for place in [
            CommandPrefix.Session(id: 0, serial: 1, lowestOpenSerial: 1),
            CommandPrefix.Session(id: 2, serial: 1, lowestOpenSerial: 2),
            CommandPrefix.Session(id: 2, serial: 1, lowestOpenSerial: 0),
            CommandPrefix.Session(id: 2, serial: 8_193, lowestOpenSerial: 1),
        ] {
            let (session, _) = try refusal { buffer in
                CommandBatch.append(correlation: 2, into: &buffer) { buffer in
                    CommandPrefix(session: place).encode(into: &buffer)
                    buffer.writeLittle(Int64(1))
                }
            }
            #expect(session?.message.contains("prefix") == true, "\(place)")
        }
        #expect(CommandPrefix.Session(id: 2, serial: 8_192, lowestOpenSerial: 1).isInOrder)
    }

    @Test func `100,000 mutated frames from clients and unidentified connections cause no trap`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        let server = try #require(fleet.server("c", on: 1))
        var random = SplitMix64(seed: 7)
        let commands = frame(to: server.uid) { buffer in
            CommandBatch.append(correlation: 2, into: &buffer) { buffer in
                CommandPrefix().encode(into: &buffer)
                buffer.writeLittle(Int64(1))
            }
        }
        var queries = ByteBuffer()
        queries.writeFrame(.queries) { buffer in
            QueryBatch.begin(target: server.uid, consistency: .consistent, into: &buffer)
            QueryBatch.append(correlation: 1, into: &buffer) { _ in }
            QueryBatch.setCount(1, from: FrameHeader.byteCount, in: &buffer)
        }
        for round in 0..<100_000 {
            // Send a hello in most rounds, and leave the connection unidentified in the others. The kernel must respond
            // or throw in both cases.
            let link = fleet[1].kernel.engine.accepted()
            if round % 8 != 0 {
                var hello = ByteBuffer()
                hello.writeFrame(.hello) { Hello(role: .client(1)).encode(into: &$0) }
                try fleet[1].kernel.engine.receive(&hello, on: link.id)
            }
            var bytes = round % 2 == 0 ? commands : queries
            for _ in 0...(random.next() % 4) {
                let place = 4 + Int(random.next() % UInt64(bytes.readableBytes - 4))
                bytes.setInteger(UInt8(truncatingIfNeeded: random.next()), at: place)
            }
            // Skip a frame that has mutated into a request to delete the cluster, because that request would
            // legitimately succeed.
            if bytes.getInteger(at: bytes.readerIndex + 4) == FrameType.deleteCluster.rawValue { continue }
            // Ignore protocol errors, which are expected. The test checks only that the kernel does not trap.
            try? fleet[1].kernel.engine.receive(&bytes, on: link.id)
            fleet[1].kernel.engine.closed(link.id, reason: "the round is over")
            if round % 1_000 == 0 { fleet.settle() }
        }
        let client = fleet.client(of: fleet[1])
        let number = client.add(1, to: server.uid)[0]
        #expect(client.results[number] != nil)
    }

    @Test func `mutated frames from a connected node cause no trap`() throws {
        var rig = try FrameRig()
        var random = SplitMix64(seed: 8)
        let frames = FrameVector.all.map(rig.frame)
        for round in 0..<50_000 {
            var bytes = frames[Int(random.next() % UInt64(frames.count))]
            for _ in 0...(random.next() % 4) {
                bytes[4 + Int(random.next() % UInt64(bytes.count - 4))] = UInt8(truncatingIfNeeded: random.next())
            }
            try rig.send(bytes, by: .node)
            if round % 16 == 0 { rig.fleet.settle() }
            guard round % 1_000 == 999 else { continue }
            rig.fleet.run(milliseconds: 500)
            #expect(rig.servesOther())
            rig = try FrameRig()
        }
    }
}
