import FlotillaMachine
import FlotillaWire
import Halls
import NIOCore

/// Benchmarks that encode and decode the same command with a hand-written codec and with `Codable`. In a real cluster,
/// the client encodes a command once, and every member decodes it.
let codecPieces =
    writeAndRead("by-hand", of: HallByHand.self, .take("seat 1234", by: "Anna"))
    + writeAndRead("codable", of: CodableHall.self, .take("seat 1234", by: "Anna"))

private func writeAndRead<Machine: StateMachine>(
    _ codec: String, of _: Machine.Type, _ command: Machine.Command
) -> [Piece] {
    [
        Piece(name: "write-\(codec)") { count in
            var buffer = ByteBuffer()
            measured {
                for _ in 0..<count {
                    buffer.clear()
                    command.encode(into: &buffer)
                }
            }
            check(buffer.readableBytes > 0, "no command")
        },
        Piece(name: "read-\(codec)") { count in
            var buffer = ByteBuffer()
            command.encode(into: &buffer)
            measured {
                for _ in 0..<count {
                    var reader = WireReader(buffer)
                    _ = must { try Machine.readCommand(from: &reader, at: 0) }
                }
            }
        },
    ]
}
