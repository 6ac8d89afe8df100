import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The client that the scripted scenarios use. The client sends requests to nodes, and stores each response under the
/// request's number.
final class ScenarioClient: ClientConnectionOwner {
    private unowned let world: World
    private var connections: [Int: ClientConnection] = [:]
    private var last: UInt64 = 0
    private var answers: [UInt64: ByteBuffer] = [:]
    private var entries: [UInt64: AppliedEntry] = [:]
    private var messages: [ByteBuffer] = []
    private var responses: [UInt64: ClientResponse] = [:]
    private var listeners: [UInt64: () -> Void] = [:]
    private var settled: Set<UInt64> = []
    private var refusals: [UInt64: FlotillaError] = [:]
    private var sent: [Int: [UInt64]] = [:]
    private var requests: [UInt64: ClientRequest] = [:]
    /// The commands and queries that were sent to a cluster after it was reported as deleted.
    private var afterDeletion: Set<UInt64> = []

    private let host: Int

    init(world: World, host: Int = ScenarioClient.host) { (self.world, self.host) = (world, host) }

    static let host = SimulatedNetwork.clientsStart + 96
    static let otherHost = SimulatedNetwork.clientsStart + 90

    /// The number of padding bytes in a large command.
    static let longBytes = 1_500

    /// Sends a request to a node.
    ///
    /// - Returns: The request number to pass to `response(_:)`.
    func ask(_ request: ClientRequest, of node: Int) -> UInt64 {
        world.checker.asked(request, of: node)
        // Send a shrink as a forced shrink, because scenarios also shrink clusters whose other members are healthy.
        if case .controlServer(let name, .shrink, _) = request { return ask(.forceShrink(name, nil), of: node) }
        return send(to: node) { buffer, number in
            requests[number] = request
            buffer.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) }
        }
    }

    func ask(_ action: HealingRequest.Action, of node: Int) -> UInt64 {
        let request = HealingRequest(action, timeoutMilliseconds: 60_000)
        return send(to: node) { $0.writeFrame(number: HealingRequest.frameType, correlation: $1, request.encodeBody) }
    }

    /// Sends a command that adds `amount` to a counter cluster, and returns the request number.
    func add(_ amount: Int64, to server: ServerUID, on node: Int, isLong: Bool = false) -> UInt64 {
        submit(to: server, on: node) { buffer, _ in
            let note = ByteBuffer(repeating: 0x2e, count: isLong ? Self.longBytes : 0)
            Counter.Command(amount: amount, annotation: note).encode(into: &buffer)
        }
    }

    /// Sends a large command to a member, and returns the request number. In a key-value cluster, the command writes a
    /// new value for one of the keys. In a counter cluster, the command adds one.
    ///
    /// - Parameter bytes: The number of padding bytes in the value that is written to a key-value cluster.
    func write(to server: HostedServer, on node: Int, bytes: Int = longBytes) -> UInt64 {
        guard server.creation.machine == "kv" else { return add(1, to: server.uid, on: node, isLong: true) }
        return submit(to: server.uid, on: node) { buffer, number in
            var value = ByteBuffer(integer: number, endianness: .little)
            value.writeRepeatingByte(0x2e, count: bytes)
            let key = KeyValue.Key("key\(number % UInt64(Self.keys))")
            KeyValue.Command.put(key, value, ifIndex: nil).encode(into: &buffer)
        }
    }

    /// Sends a command that appends a number to a list.
    func append(
        _ element: UInt64, to server: ServerUID, on node: Int, session: CommandPrefix.Session? = nil
    ) -> UInt64 {
        submit(AppendList.Command(key: 0, element: element), to: server, on: node, CommandPrefix(session: session))
    }

    /// The number of different keys that `write` uses in a key-value cluster.
    static let keys = 12

    /// Sends a command to a member, and returns the request number.
    func submit(
        _ command: some WireCodable, to server: ServerUID, on node: Int, _ prefix: CommandPrefix = CommandPrefix()
    ) -> UInt64 {
        submit(to: server, on: node, prefix: prefix) { buffer, _ in command.encode(into: &buffer) }
    }

    private func submit(
        to server: ServerUID, on node: Int, prefix: CommandPrefix = CommandPrefix(),
        _ encode: (inout ByteBuffer, UInt64) -> Void
    ) -> UInt64 {
        send(to: node) { buffer, number in
            if world.checker.finalAnswers.isDeleted(server) { afterDeletion.insert(number) }
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server, into: &buffer)
                CommandBatch.append(correlation: number, into: &buffer) {
                    prefix.encode(into: &$0)
                    encode(&$0, number)
                }
                CommandBatch.setCount(1, from: start, in: &buffer)
            }
        }
    }

    /// Sends a linearizable query for a counter's value to a member, and returns the request number.
    func total(of server: ServerUID, on node: Int) -> UInt64 { query(server, on: node, .consistent) { _ in } }

    /// Sends a linearizable query for the list to which `append` adds numbers, and returns the request number.
    func list(in server: ServerUID, on node: Int) -> UInt64 {
        query(server, on: node, .consistent) { AppendList.Query(key: 0).encode(into: &$0) }
    }

    /// Sends a query for a key to a member of a key-value cluster, and returns the request number. By default, the
    /// member answers from its local state.
    func value(
        ofKey key: Int, in server: ServerUID, on node: Int, _ consistency: QueryConsistency = .local
    ) -> UInt64 {
        query(server, on: node, consistency) { ClientWork.get(key: key).encode(into: &$0) }
    }

    /// Sends the query that `encode` writes to a member, and returns the request number.
    func query(
        _ server: ServerUID, on node: Int, _ consistency: QueryConsistency, after entry: AppliedEntry? = nil,
        _ encode: (inout ByteBuffer) -> Void
    ) -> UInt64 {
        send(to: node) { buffer, number in
            if consistency == .consistent, world.checker.finalAnswers.isDeleted(server) { afterDeletion.insert(number) }
            buffer.writeFrame(.queries) { buffer in
                let start = buffer.writerIndex
                QueryBatch.begin(target: server, consistency: consistency, into: &buffer)
                QueryBatch.append(correlation: number, after: entry, into: &buffer, encode)
                QueryBatch.setCount(1, from: start, in: &buffer)
            }
        }
    }

    private func send(to node: Int, _ write: (inout ByteBuffer, UInt64) -> Void) -> UInt64 {
        last += 1
        let connection =
            connections[node] ?? ClientConnection(from: host, to: node, owner: self, world: world)
        connections[node] = connection
        sent[node, default: []].append(last)
        connection.send { write(&$0, last) }
        return last
    }

    /// Returns the response to a request, or `nil` if no response has arrived.
    func response(_ number: UInt64) -> ClientResponse? { responses[number] }

    /// Returns the result of a command or query, or `nil` if no result has arrived.
    func answer(_ number: UInt64) -> ByteBuffer? { answers[number] }

    /// Returns the log index and term that were reported with the result of a command or query.
    func entry(_ number: UInt64) -> AppliedEntry? { entries[number] }

    /// Returns the messages that state machines have sent to this client's sessions since the last call.
    func drainMessages() -> [ByteBuffer] {
        defer { messages = [] }
        return messages
    }

    /// Returns the request number of the command that wrote the value in a query's result, or 0 if the result has no
    /// value.
    func writer(ofValue query: UInt64) -> UInt64 {
        // Treat a result that cannot be decoded as absent, so that the scenario reports the value as lost.
        guard var reader = answers[query].map({ WireReader($0) }),
            case .item(let item)? = try? KeyValue.Answer(from: &reader)
        else { return 0 }
        return item.value.getInteger(at: item.value.readerIndex, endianness: .little) ?? 0
    }

    /// Returns the request number stored in a log entry, or `nil` unless the entry is a key-value command sent by
    /// `write`.
    static func writer(ofEntry entry: ByteBuffer) -> UInt64? {
        var body = entry
        body.moveReaderIndex(forwardBy: EntryHeader.byteCount)
        guard let prefix = body.withUnsafeReadableBytes({ CommandPrefix.length(in: $0) }) else { return nil }
        body.moveReaderIndex(forwardBy: prefix)
        // Entries of other kinds do not decode as put commands, so they have no request number.
        guard case .put(_, let value, _)? = try? KeyValue.Command(wholePiece: body) else { return nil }
        return value.getInteger(at: value.readerIndex, endianness: .little)
    }

    /// The result of a command or a query, read as a number.
    func number(_ number: UInt64) -> Int64? {
        answers[number].flatMap { $0.getInteger(at: $0.readerIndex, endianness: .little) }
    }

    /// Returns whether a command or query has been answered or rejected, or its connection has been lost.
    func isOver(_ number: UInt64) -> Bool { settled.contains(number) }

    /// Returns the error with which a command or query was rejected, or `nil` if it was not rejected.
    func refusal(_ number: UInt64) -> FlotillaError? { refusals[number] }

    /// Calls `body` when a query is answered.
    func onAnswer(_ number: UInt64, _ body: @escaping () -> Void) { listeners[number] = body }

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        do {
            switch type {
            case .results, .answers:
                var results: [(number: UInt64, index: LogIndex, bytes: ByteBuffer)] = []
                let term = try ResultBatch.decode(body) { results.append(($0, $1, $2)) }.term
                for result in results {
                    if afterDeletion.contains(result.number) {
                        world.fail(.finalAnswer, "n\(connection.node + 1) answers for a cluster that was deleted")
                    }
                    entries[result.number] = AppliedEntry(index: result.index, term: term)
                    answers[result.number] = result.bytes
                    settled.insert(result.number)
                    listeners.removeValue(forKey: result.number)?()
                }
            case .rejections:
                var reader = WireReader(body)
                let rejected = try Rejections(from: &reader)
                settled.formUnion(rejected.correlations)
                for number in rejected.correlations {
                    listeners[number] = nil
                    refusals[number] = rejected.error
                }
            case .sessionEvents:
                for case .message(let bytes, _) in try SessionEvents(wholePiece: body).events { messages.append(bytes) }
            default:
                responses[correlation] = try ClientResponse.decode(type, body: body)
                guard let request = requests[correlation], let response = responses[correlation] else { break }
                world.checker.answered(request, with: response)
            }
        } catch {
            world.fail(.client, "a scenario's client can't read what it is sent: \(error)")
        }
    }

    func ended(_ connection: ClientConnection) {
        guard connections[connection.node] === connection else { return }
        connections[connection.node] = nil
        settled.formUnion(sent.removeValue(forKey: connection.node) ?? [])
    }

    /// Closes all connections.
    func close() {
        for node in connections.keys.sorted() { connections[node]?.close() }
        connections = [:]
    }
}
