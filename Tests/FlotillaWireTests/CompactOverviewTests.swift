import FlotillaWire
import NIOCore
import Testing

@Suite struct CompactOverviewTests {
    private func overview(_ names: [String], _ detail: OverviewDetail?) throws -> NodeOverview {
        let node = try NodeName("n1")
        let servers = try names.enumerated().map { number, name in
            var server = NodeOverview.Server(
                id: try ServerID("\(name)@n1"), uid: ServerUID(high: 1, low: UInt64(number)),
                cluster: try ClusterName(name),
                machine: "kv", state: "follower", leader: number == 0 ? nil : try ServerID("\(name)@n2"),
                note: number == 1 ? "a note" : "",
                values: [NamedValue("term", .max), NamedValue("metric_\(number % 2)", UInt64(number))],
                vote: try ServerID("other@n3"))
            let seat = ReportedMembership.Seat(
                node: node, isVoter: number != 1, sharesVote: number == 2, isUp: number != 3)
            server.membership =
                number == 4
                ? nil
                : ReportedMembership(
                    cluster: ClusterID(high: 2, low: UInt64(number)), seats: [seat], appliesEntries: number != 2,
                    isEnding: number == 3)
            return server
        }
        var overview = NodeOverview(
            node: Hello.Node(
                id: .none, name: node, incarnation: Incarnation(1), address: NodeAddress(host: "h", port: 1)),
            values: [], peers: [], servers: servers, release: .current)
        overview.detail = detail
        return overview
    }

    private func encoded(_ overview: NodeOverview) -> ByteBuffer {
        var buffer = ByteBuffer()
        overview.encode(into: &buffer)
        return buffer
    }

    private func decoded(_ buffer: ByteBuffer) throws(WireError) -> NodeOverview {
        var reader = WireReader(buffer)
        return try NodeOverview(from: &reader)
    }

    /// The last two names share only the first byte of a character.
    private static let names = ["a", "ab", String(repeating: "x", count: 255), "ä", "ö"]

    @Test func `the compact encoding keeps every field`() throws {
        let whole = try overview(Self.names, .all)
        #expect(try decoded(encoded(whole)) == whole)
    }

    @Test func `a corrupted compact page is rejected or read, and never traps`() throws {
        let bytes = encoded(try overview(Self.names, .all))
        var rejected = 0
        for position in 0..<bytes.readableBytes {
            for value: UInt8 in [0, 0x7f, 0xff] {
                var changed = bytes
                changed.setInteger(value, at: position)
                if (try? decoded(changed)) == nil { rejected += 1 }
            }
        }
        #expect(rejected > 100)
    }

    @Test func `a request names its level of detail in a byte that the plain decoder ignores`() throws {
        let request = ClientRequest.overview(after: try ServerID("a@n1"), limit: 7)
        var body = ByteBuffer()
        request.encodeBody(into: &body)
        #expect(OverviewDetail(requestedBy: body) == nil)
        body.writeLittle(OverviewDetail.health.rawValue)
        #expect(
            try OverviewDetail(requestedBy: body) == .health && ClientRequest.decode(.overview, body: body) == request)
    }
}
