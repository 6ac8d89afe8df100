import FlotillaWire
import NIOCore
import Testing

@Suite("Messages and fields that format levels 2 and 3 add")
struct HealingFramesTests {
    private let id = ClusterID(high: 1, low: 2)
    private let uid = ServerUID(high: 3, low: 4)
    private let node = NodeID(high: 5, low: 6)

    private func check<Value: Equatable>(
        _ value: Value, _ encode: (inout ByteBuffer) -> Void, _ decode: (ByteBuffer) throws -> Value?
    ) throws {
        var bytes = ByteBuffer()
        encode(&bytes)
        #expect(try decode(bytes) == value)
        for length in 0..<bytes.readableBytes {
            #expect((try? decode(ByteBuffer(bytes: bytes.readableBytesView.prefix(length)))) != value)
        }
    }

    private func check<Value: Equatable & WireCodable>(_ value: Value) throws {
        try check(value, value.encode) { bytes in
            var reader = WireReader(bytes)
            return try Value(from: &reader)
        }
    }

    @Test(arguments: [FormatLevel.original, .healing, .histories])
    func `history IDs and sizes round-trip after optional fields`(level: FormatLevel) throws {
        let history = HistoryID(rawValue: 7)
        let member = Member(id: try ServerID("c@n1"), uid: uid, nodeID: node, address: NodeAddress(host: "h", port: 1))
        var members = ClusterConfiguration(members: [member])
        members.formatLevel = level
        if level >= .histories { members.history = HistoryID(rawValue: 8) }
        var joining = PeerMessage.StartServer.Joining(member: member, term: Term(1))
        (joining.history, joining.size, joining.mayUseReserve) = (
            history, MemberSize(memoryBytes: 1, diskBytes: 2), false
        )
        try check(
            PeerMessage.StartServer(
                cluster: id, name: try ClusterName("c"), machine: "kv", machineConfiguration: ByteBuffer(),
                initial: members, joining: joining, createdAt: 1))
        var line = PeerMessage.Leaderships.Cluster(cluster: id, server: uid, term: Term(1), leader: nil)
        line.history = history
        try check(PeerMessage.Leaderships(wantsAnswer: false, isLast: true, clusters: [line]))
        var ends = [PeerMessage.DeletedCluster](
            repeating: .init(cluster: id, index: LogIndex(1), term: Term(1)), count: 2)
        ends[1].history = history
        let deletion = PeerMessage.clustersDeleted(ends)
        try check(deletion, deletion.encodeBody) { try PeerMessage.decode(.clustersDeleted, body: $0) }
        var summary = ServerSummary(
            name: try ClusterName("c"), node: member.id.node, cluster: id, uid: uid, machine: "kv", state: .leading,
            configuration: ClusterConfiguration(members: [member]))
        summary.obstacle = level == .original ? "" : "no memory"
        var page = ServerPage(servers: [summary])
        page.isFromCandidate = true
        try check(page)
        let strays = HealingMessage.strays([Stray(cluster: id, server: uid, term: Term(1), history: history)])
        try check(strays, strays.encodeBody, HealingMessage.decode)
    }

    @Test func `healing messages and requests round-trip, and unknown kinds are skipped`() throws {
        let (name, ballot) = (try ClusterName("c"), Ballot(number: 7, catalogue: id))
        let (row, stamp) = (
            Registration(name: name, cluster: id, claimant: node), CatalogueBatch.Stamp(incarnation: 1, number: 2)
        )
        let batch = CatalogueBatch(
            node: node, stamp: stamp, changes: [.claim(row), .add(row), .replace(row), .withdraw(id), .release(id)])
        var report = NodeReport()
        report.silent = [node]
        report.catalogue = id
        let messages: [HealingMessage] = [
            .report(report), .chosenLeader(uid, Term(3)), .strays([Stray(cluster: id, server: uid, term: Term(1))]),
            .replaceCluster(id, Term(2), isWanted: true, attempt: 7), .clusterKept(attempt: 7), .obsolete([uid]),
            .treeNames(UsedTreeNames(name, usedBy: id)),
            .starved(
                StarvationReport(
                    member: Stray(cluster: id, server: uid, term: Term(1), history: HistoryID(rawValue: 4)),
                    applied: LogIndex(2), capacity: MemberSize(memoryBytes: 3, diskBytes: 5), spareDiskBytes: 6)),
            .dutyQuery(round: 1), .duties([Duty(cluster: ClusterName(catalogue: id), member: nil)], round: 1),
            .censusQuery(ballot, electorate: 9, page: 2), .censusPage(ballot, CensusPage(rows: [row])),
            .catalogueRequest(id, batch, [name]),
            .catalogueReply(stamp, nil), .catalogueReply(stamp, [[], [id]]),
        ]
        for message in messages { try check(message, message.encodeBody, HealingMessage.decode) }
        let actions: [HealingRequest.Action] = [
            .awaitReadiness(store: nil), .awaitReadiness(store: name),
            .setIntent(uid, Intent(voters: 5, isManaged: true)),
            .forgetCluster(name, isForced: true), .forceShrink(name, uid), .listNames(after: nil),
            .listNames(after: name),
        ]
        for request in actions.map({ HealingRequest($0, timeoutMilliseconds: 9) }) {
            try check(request, request.encodeBody, HealingRequest.decode)
        }
        #expect(
            try HealingMessage.decode(ByteBuffer(bytes: [200])) == nil
                && HealingRequest.decode(ByteBuffer(bytes: [200])) == nil)
        #expect(
            FrameType(rawValue: HealingMessage.frameType) == nil && FrameType(rawValue: HealingRequest.frameType) == nil
        )
    }

    @Test func `the largest roster row fits the size limit, and survives a merge with an old copy`() throws {
        let long = String(repeating: "n", count: Limits.nameBytes)
        var old = Roster.Node(id: node, name: try NodeName(long), address: NodeAddress(host: long, port: 1))
        old.zone = long
        var row = old
        row.facts.fleet = FleetID(high: 1, low: 1)
        row.versions = AnnouncedVersions((0..<200).map { ("m\($0)", 2) })
        try check(Roster([row]))
        #expect(Roster([old, row]) == Roster([row]) && Roster([row, old]) == Roster([row]) && row.versions["m5"] == 2)
    }

    @Test func `each release maps to the highest format level that it supports`() {
        let levels = (2...6).map { Release(major: 0, minor: $0).formatLevel }
        #expect(levels == [.original, .moves, .healing, .histories, .histories])
    }

    @Test func `a user cannot create a cluster name that belongs to a catalogue`() {
        #expect(throws: NameError.self) { try ClusterName(ClusterName(catalogue: id).description) }
    }

    @Test func `the fields of the admission check round-trip`() throws {
        let size = MemberSize(memoryBytes: 1, diskBytes: 2)
        var restore = ArchiveRequest.RestoreServer(
            cluster: id, name: try ClusterName("c"), uid: uid, machine: "kv", machineConfiguration: ByteBuffer(),
            timeoutMilliseconds: 1)
        restore.mayUseReserve = true
        try check(restore)
        let member = Member(id: try ServerID("c@n1"), uid: uid, nodeID: node, address: NodeAddress(host: "h", port: 1))
        try check(
            RestoreDecision(
                replaced: .init(cluster: id, term: Term(2), pauseMilliseconds: 3), lastIndex: 4,
                members: ClusterConfiguration(members: [member]),
                isFrozen: true))
        var joining = PeerMessage.StartServer.Joining(member: member, term: Term(1))
        (joining.size, joining.mayUseReserve, joining.isOptional) = (size, false, true)
        try check(
            PeerMessage.StartServer(
                cluster: id, name: restore.name, machine: "kv", machineConfiguration: ByteBuffer(),
                initial: ClusterConfiguration(members: [member]), joining: joining, createdAt: 1))
        var overview = NodeOverview(
            node: Hello.Node(id: node, name: member.id.node, incarnation: Incarnation(1), address: member.address),
            values: [], peers: [], servers: [])
        overview.release = .current
        overview.freeCapacity.memory = FreeCapacity.Space(freeBytes: 3, bytesWithReserve: 4, smallBytes: 1)
        overview.freeCapacity.memory?.usedBytes = 5
        try check(overview)
    }
}
