import FlotillaMachines
import FlotillaWire
import NIOCore

extension TestClient {
    /// Sends one frame with `count` commands that each put a value of `bytes` bytes under the key `k`.
    @discardableResult
    func put(_ count: Int = 1, ofBytes bytes: Int, to server: ServerUID) -> [UInt64] {
        var put = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(repeating: 7, count: bytes), ifIndex: nil).encode(into: &put)
        return submit(Array(repeating: put, count: count), to: server)
    }

    /// Sends one frame that contains `query` once for each correlation ID in `numbers`. The call does not run the
    /// kernel's turn.
    func ask(
        _ query: some WireCodable, _ numbers: Range<UInt64>, of server: ServerUID,
        _ consistency: QueryConsistency = .local, after entry: AppliedEntry? = nil
    ) {
        send { buffer in
            buffer.writeFrame(.queries) { buffer in
                let start = buffer.writerIndex
                QueryBatch.begin(target: server, consistency: consistency, into: &buffer)
                for number in numbers {
                    QueryBatch.append(correlation: number, after: entry, into: &buffer, query.encode)
                }
                QueryBatch.setCount(numbers.count, from: start, in: &buffer)
            }
        }
    }
}
