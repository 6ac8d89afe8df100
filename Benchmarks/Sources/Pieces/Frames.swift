import FlotillaWire
import NIOCore

/// A placeholder member ID for the frames' headers. No such member exists.
private let server = ServerUID(high: 5, low: 1)

/// Benchmarks a client's work for a command: encoding the command into a frame, and decoding a frame of results.
let framePieces = [
    Piece(name: "frame-commands") { count in
        var commands = Commands(session: 1)
        var buffer = ByteBuffer()
        for first in stride(from: 0, to: count, by: batchSize) {
            buffer.clear()
            measured {
                writeCommands(first..<min(first + batchSize, count), to: server, into: &buffer) {
                    commands.put($0, into: &$1)
                }
            }
        }
    },
    Piece(name: "frame-results") { count in
        let body = results()
        var read = 0
        for _ in stride(from: 0, to: count, by: batchSize) {
            measured { _ = must { try ResultBatch.decode(body) { _, _, reply in read += reply.readableBytes } } }
        }
        check(read > 0, "no reply")
    },
]

/// Writes a `commands` frame that contains one command for each number in `numbers`.
func writeCommands(
    _ numbers: Range<Int>, to server: ServerUID, into buffer: inout ByteBuffer,
    _ write: (Int, inout ByteBuffer) -> Void
) {
    buffer.writeFrame(.commands) { buffer in
        let start = buffer.writerIndex
        CommandBatch.begin(target: server, into: &buffer)
        for number in numbers {
            CommandBatch.append(correlation: UInt64(number), into: &buffer) { write(number, &$0) }
        }
        CommandBatch.setCount(numbers.count, from: start, in: &buffer)
    }
}

/// Returns the body of a frame that contains the results of `batchSize` commands.
private func results() -> ByteBuffer {
    var buffer = ByteBuffer()
    ResultBatch.begin(server: server, term: 1, into: &buffer)
    for number in 0..<batchSize {
        buffer.writeLittle(UInt64(number))
        buffer.writeLittle(UInt64(number + 1))
        buffer.writeBlock(ByteBuffer(repeating: 1, count: 9))
    }
    ResultBatch.setCount(batchSize, from: 0, in: &buffer)
    return buffer
}
