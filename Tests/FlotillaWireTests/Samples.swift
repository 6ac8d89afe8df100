import FlotillaWire
import NIOCore
import Testing

/// A sample protocol message. The samples cover every kind of message, with and without its optional parts. They also
/// define the golden test vectors, so never change an existing sample, and add new samples instead.
struct Sample: Sendable, CustomTestStringConvertible {
    /// The name of the sample's golden vector file, without the extension.
    let name: String
    /// A description of the message, which becomes the first line of its golden vector file.
    let comment: String
    let correlation: UInt64
    let message: Message

    init(_ name: String, _ comment: String, correlation: UInt64 = 0, _ message: Message) {
        self.name = name
        self.comment = comment
        self.correlation = correlation
        self.message = message
    }

    var frame: ByteBuffer { message.frame(correlation: correlation) }
    var testDescription: String { name }

    /// The same message without its optional fields at the end.
    var shorter: [Sample] {
        switch message {
        case .response(.memberList(var list)) where list.configuration.formatLevel > .original:
            list.configuration = ClusterConfiguration(members: list.configuration.members)
            let last = Sample(name, comment, .response(.memberList(list)))
            return [last] + last.shorter
        case .peer(.startServer(var request)) where request.initial.formatLevel > .original:
            request.initial.formatLevel = .original
            let last = Sample(name, comment, .peer(.startServer(request)))
            return [last] + last.shorter
        case .request(.startCluster(var request)) where request.mode != nil:
            request.mode = nil
            return [Sample(name, comment, .request(.startCluster(request)))]
        case .request(.openSessionWithLease(let server, let home, let timeout, _)):
            return [Sample(name, comment, .request(.openSession(server, home: home, timeoutMilliseconds: timeout)))]
        case .response(.clusterStarted(var started)) where !started.silent.isEmpty:
            started.silent = []
            return [Sample(name, comment, .response(.clusterStarted(started)))]
        case .response(.located(var located)) where !located.namesakes.isEmpty:
            located.namesakes = []
            return [Sample(name, comment, .response(.located(located)))]
        case .response(.nodeOverview(var overview)) where overview.release != nil:
            (overview.release, overview.zone) = (nil, "")
            let last = Sample(name, comment, .response(.nodeOverview(overview)))
            return [last] + last.shorter
        case .response(.nodeOverview(var overview)) where !overview.dataDirectory.isEmpty:
            overview.dataDirectory = ""
            for position in overview.servers.indices { overview.servers[position].vote = nil }
            return [Sample(name, comment, .response(.nodeOverview(overview)))]
        case .peer(.ping(var ping)) where ping.freeCapacity != FreeCapacity():
            (ping.freeCapacity, ping.program) = (FreeCapacity(), ping.program ?? 0)
            let last = Sample(name, comment, .peer(.ping(ping)))
            return [last] + last.shorter
        case .peer(.ping(var ping)) where ping.program != nil:
            ping.program = nil
            return [Sample(name, comment, .peer(.ping(ping)))]
        case .response(.fleet(.search(var search))) where search.hadEarlierTree:
            search.hadEarlierTree = false
            let last = Sample(name, comment, .response(.fleet(.search(search))))
            search.isFromBlankNode = false
            return [last, Sample(name, comment, .response(.fleet(.search(search))))]
        case .peer(.machines(let machines, let approved)) where !approved.isEmpty:
            return [Sample(name, comment, .peer(.machines(machines)))]
        case .response(.clusters(var page)) where page.clusters.contains(where: { $0.version != nil }):
            for position in page.clusters.indices { page.clusters[position].version = nil }
            return [Sample(name, comment, .response(.clusters(page)))]
        default: return []
        }
    }

    /// Whether the message has all fields that this version knows, so that any trailing bytes must come from a newer
    /// version.
    var isWhole: Bool {
        switch message {
        case .peer(.ping(let ping)), .peer(.pong(let ping)): ping.freeCapacity != FreeCapacity()
        case .request(.openSession): false
        default: true
        }
    }

    static let all = session + handshake + nodes + consensus + work + requests + responses + archive + fleet

    // MARK: Nodes and clusters

    static func node(_ number: UInt64) -> Hello.Node {
        Hello.Node(
            id: NodeID(high: 0xa0a1_a2a3_a4a5_a6a7, low: 0xa8a9_aaab_acad_ae00 + number), name: name("n\(number)"),
            incarnation: Incarnation(3),
            address: NodeAddress(host: "127.0.0.1", port: UInt16(7_400 + number)))
    }

    static func uid(_ number: UInt64) -> ServerUID {
        ServerUID(high: 0xb0b1_b2b3_b4b5_b6b7, low: 0xb8b9_babb_bcbd_be00 + number)
    }

    static let cluster = ClusterID(high: 0xc0c1_c2c3_c4c5_c6c7, low: 0xc8c9_cacb_cccd_cecf)
    static let clusterName = clusterName("kv")

    /// Creates a node name, and traps if `text` is invalid. `NameTests` covers invalid names.
    static func name(_ text: String) -> NodeName {
        guard let name = try? NodeName(text) else { preconditionFailure("'\(text)' is no name") }
        return name
    }

    static func clusterName(_ text: String) -> ClusterName {
        guard let name = try? ClusterName(text) else { preconditionFailure("'\(text)' is no name") }
        return name
    }

    static func server(_ number: UInt64) -> ServerID { ServerID(cluster: clusterName, node: node(number).name) }

    static func member(_ number: UInt64, _ role: MemberRole = .voter) -> Member {
        Member(
            id: server(number), uid: uid(number), nodeID: node(number).id, address: node(number).address, role: role)
    }

    static let configuration = ClusterConfiguration(members: [member(1), member(2), member(3)])
    static let mixedConfiguration = ClusterConfiguration(
        members: [member(1), member(2, .nonVoter), member(3, .promotable(target: 1_000))])

    static func entry(_ kind: EntryKind, index: LogIndex, _ body: ByteBuffer) -> ByteBuffer {
        var buffer = ByteBuffer()
        let header = EntryHeader(
            kind: kind, bodyLength: UInt32(body.readableBytes), index: index, term: 5,
            time: 1_700_000_000_000_000_000 + index.rawValue,
            bodyChecksum: body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: EntryHeader.byteCount) { bytes in
            guard let base = bytes.baseAddress else { return 0 }
            header.store(to: base)
            return EntryHeader.byteCount
        }
        buffer.writeImmutableBuffer(body)
        return buffer
    }

    static func command(_ bytes: [UInt8], _ prefix: CommandPrefix = CommandPrefix()) -> ByteBuffer {
        var buffer = ByteBuffer()
        prefix.encode(into: &buffer)
        buffer.writeBytes(bytes)
        return buffer
    }

    /// An encoded key-value command that puts the value `hello` under the key `greeting`.
    static let put: [UInt8] = [1, 8, 0, 0, 0] + Array("greeting".utf8) + [5, 0, 0, 0] + Array("hello".utf8)
    /// An encoded key-value command that deletes the key `farewell`.
    static let delete: [UInt8] = [3, 8, 0, 0, 0] + Array("farewell".utf8)
}
