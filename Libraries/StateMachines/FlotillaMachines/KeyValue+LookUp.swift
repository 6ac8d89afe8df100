import FlotillaMachine
import FlotillaWire
import NIOCore

extension KeyValue {
    /// Answers a query from memory, or asks the node to read the log entries that contain the required values.
    public func lookUp(_ query: Query, at context: QueryContext) -> QueryOutcome<Answer> {
        switch query {
        case .get(let key):
            guard let pair = pairs.pair(for: key) else { return .answer(.notFound) }
            return .read([pair.place.index]) { entries in pair.item(in: entries[0]).map { .item($0) } }
        case .list(let prefix, let after, let limit):
            let (page, more) = pairs.page(prefix: prefix, after: after, limit: limit)
            guard !page.isEmpty else { return .answer(.page([], more: more)) }
            return .read(page.map(\.place.index)) { entries in
                var items: [Item] = []
                items.reserveCapacity(page.count)
                for (position, pair) in page.enumerated() {
                    guard let item = pair.item(in: entries[position]) else { return nil }
                    items.append(item)
                }
                return .page(items, more: more)
            }
        case .count: return .answer(.count(pairs.count))
        }
    }
}

extension KeyValue: MachineWithValuesInLog {
    /// Answers a `get` by copying the key and the value from their log entry, without any allocation.
    package static func answerFromMemory(
        _ query: ByteBuffer, in host: HostedMachine, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool {
        query.withUnsafeReadableBytes { query in
            guard let key = Query.keyOfGet(in: query), let host = host as? MachineHost<KeyValue> else { return false }
            guard let place = host.state.pairs.place(of: key) else {
                Answer.notFound.encode(into: &buffer)
                return true
            }
            guard let entry = entry(place.index), let command = ReadEntries.payload(of: entry, at: place.index)
            else { return false }
            return command.withUnsafeReadableBytes { command in
                guard let put = Command.plainPut(in: command), put.valueLength == place.length,
                    put.key.elementsEqual(key)
                else { return false }
                let keyAndValue = command[1..<9 + key.count + Int(place.length)]
                Answer.encodeItem(UnsafeRawBufferPointer(rebasing: keyAndValue), at: place.index, into: &buffer)
                return true
            }
        }
    }
}

extension KeyPair {
    /// Extracts this key's item from the encoded command that stored the value. The value shares memory with `command`.
    ///
    /// - Returns: `nil` if the command is missing, or is not a put with this key and the expected value length.
    fileprivate func item(in command: ByteBuffer?) -> KeyValue.Item? {
        guard let command else { return nil }
        var reader = WireReader(command)
        guard case .put(let key, let value, _)? = try? KeyValue.Command(from: &reader), self.key.equals(key.bytes),
            value.readableBytes == Int(place.length)
        else { return nil }
        return KeyValue.Item(key: key, value: value, index: place.index)
    }
}
