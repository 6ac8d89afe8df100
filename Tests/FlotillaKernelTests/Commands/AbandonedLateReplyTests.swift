import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests clients that abandon deferred replies. A client reports this only in its next command, so the connection's
/// limits must not block that command.
@Suite struct AbandonedLateReplyTests {
    private func command(_ text: String, padding: Int = 0) -> ByteBuffer {
        var bytes = ByteBuffer()
        Text(text).encode(into: &bytes)
        bytes.writeRepeatingByte(0, count: padding)
        return bytes
    }

    @Test func `a command is accepted after the maximum number of deferred replies was abandoned`() throws {
        let rig = try ScriptedRig(1)
        let client = rig.client(1)
        let (uid, session) = (try rig.uid(1), try rig.session(at: 1))
        let later = command("later door")
        let count = UInt64(Limits.openCommandsPerConnection)
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: uid, into: &buffer)
                for serial in 1...count {
                    let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: 1)
                    CommandBatch.append(correlation: 100_000 + serial, into: &buffer) { buffer in
                        CommandPrefix(session: place).encode(into: &buffer)
                        buffer.writeImmutableBuffer(later)
                    }
                }
                CommandBatch.setCount(Int(count), from: start, in: &buffer)
            }
        }
        rig.fleet.run(milliseconds: 100)
        #expect(client.rejections.isEmpty && client.results.isEmpty)
        // Raising `lowestOpenSerial` abandons all earlier commands.
        let next = CommandPrefix.Session(id: session, serial: count + 1, lowestOpenSerial: count + 1)
        #expect(try rig.run("say hello", next) == "did say")
    }

    @Test func `a command is accepted after the deferred replies of large commands were abandoned`() throws {
        let rig = try ScriptedRig(1)
        let client = rig.client(1)
        let (uid, session) = (try rig.uid(1), try rig.session(at: 1))
        // Four commands of 8 MiB reach a connection's limit on the bytes of outstanding commands.
        let long = command("later door", padding: (8 << 20) - 2_048)
        for serial in 1...4 as ClosedRange<UInt64> {
            let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: 1)
            client.submit([long], prefix: CommandPrefix(session: place), to: uid)
        }
        rig.fleet.run(milliseconds: 100)
        #expect(client.rejections.isEmpty && client.results.isEmpty)
        let next = CommandPrefix.Session(id: session, serial: 5, lowestOpenSerial: 5)
        let number = client.submit(
            [command("say hello", padding: 16 << 10)], prefix: CommandPrefix(session: next), to: uid)[0]
        rig.fleet.run(milliseconds: 100)
        #expect(client.results[number] != nil, "\(String(describing: client.rejections[number]))")
    }
}
