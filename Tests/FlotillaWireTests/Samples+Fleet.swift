import FlotillaWire
import NIOCore

extension Sample {
    /// Sample messages about the fleet's list of nodes, cluster names, member moves and format levels.
    static let fleet = fleetBetweenNodes + fleetRequests + fleetResponses

    private static var searchForDeletedTree: ClusterSearch {
        var search = ClusterSearch()
        (search.hadEarlierTree, search.isFromBlankNode) = (true, true)
        return search
    }

    private static let fleetBetweenNodes: [Sample] = [
        Sample(
            "hello-peer-fleet", "node n1 dials another node, and says that it keeps a roster",
            .hello(Hello(role: .peer(node(1), .log, Hello.Start(number: 5)), features: 1))),
        Sample(
            "roster-introduction", "the frame after hello: n1 has dialled, has peers, and sees n2 up",
            .peer(
                .roster(
                    .init(
                        roster: roster, willingness: .lastResort,
                        introduction: .init(reason: .dialled, hasPeers: true, up: [node(1).id, node(2).id]))))),
        Sample(
            "roster-update", "no row has changed, but the sender is drained",
            .peer(.roster(.init(roster: Roster(), willingness: .drained)))),
        Sample(
            "who-has", "a new cluster kv is about to elect, and a client looks for another", correlation: 51,
            .peer(
                .whoHas([
                    .init(name: clusterName, cluster: cluster, isElecting: true), .init(name: clusterName("other")),
                ]))),
        Sample("name-holders", "a leader holds one of the names", correlation: 51, .peer(.nameHolders([leading]))),
        Sample("progress-query", "how far are you?", .peer(.progressQuery(from2To1.reversed))),
        Sample(
            "progress-report", "it has applied entry 17, and could lead",
            .peer(.progressReport(.init(address: from2To1, applied: 17, canLead: true)))),
        Sample(
            "progress-report-halted", "it applies nothing",
            .peer(.progressReport(.init(address: from2To1, applied: nil, canLead: false)))),
        Sample(
            "start-server-level", "host a member of a cluster that begins at format level 1", correlation: 31,
            .peer(
                .startServer(
                    .init(
                        cluster: cluster, name: clusterName, machine: "kv", machineConfiguration: ByteBuffer(),
                        initial: changed(configuration) { $0.formatLevel = .moves },
                        createdAt: 1_700_000_000_000_000_000)))),
    ]

    private static let fleetRequests: [Sample] = [
        Sample(
            "start-cluster-mode", "start cluster kv on a node that the fleet has chosen", correlation: 21,
            .request(
                .startCluster(
                    changed(
                        ClientRequest.StartCluster(
                            cluster: cluster, name: clusterName, machine: "kv", machineConfiguration: ByteBuffer(),
                            nodes: [node(1).name], timeoutMilliseconds: 10_000)
                    ) { $0.mode = .chosen }))),
        Sample(
            "move-member", "move the member on n2 to n4", correlation: 29,
            .request(.changeMembers(uid(1), .move(uid(2), to: node(4).name), waits: true, timeoutMilliseconds: 3_000))),
        request("find-cluster", "who has kv? else propose three nodes", .findCluster(clusterName, size: 3)),
        request("list-servers", "the first servers of a node", .listServers(after: nil)),
        request("list-servers-after", "the servers after kv", .listServers(after: clusterName)),
        request("inspect-cluster", "the servers named kv", .inspectCluster(clusterName, nil)),
        request("inspect-cluster-id", "the same, and was this one deleted?", .inspectCluster(clusterName, cluster)),
        request("list-changes", "which members have changed after change 7?", .listChanges(after: 7)),
        request("read-roster", "show the roster", .readRoster),
        request("mark-node", "n2 is leaving, by its third mark", .markNode(node(2).id, .leaving, count: 3)),
        request("drain-node", "the node wants no leaders", .drainNode(true)),
        request(
            "control-server-by-uid", "delete this server of kv, and no other",
            .controlServer(clusterName, uid(2), .delete, timeoutMilliseconds: 3_000)),
        request("approve-format-level", "all nodes may take on format level 1", .approveFormatLevel(.moves)),
    ]

    private static let fleetResponses: [Sample] = [
        response("cluster-search-found", "a leader holds the name", .search(ClusterSearch(holder: leading))),
        response(
            "cluster-search-deleted-tree", "a deleted tree had the name; the node is alone",
            .search(searchForDeletedTree)),
        response(
            "cluster-search-proposal", "nobody holds it; two nodes are proposed, of which one is up",
            .search(
                ClusterSearch(
                    proposal: [node(2).name, node(1).name], upCount: 1, obstacle: "n1 is silent"))),
        response(
            "server-page", "a leader and a lost server, more follow",
            .servers(ServerPage(servers: [leading, summary(of: 4, .lost)], more: true))),
        response("server-page-deleted", "the cluster was deleted", .servers(ServerPage(servers: [], isDeleted: true))),
        response(
            "change-list", "the member of kv has changed",
            .changes(ChangeList(number: 8, clusters: [ChangeList.Cluster(id: cluster, name: clusterName)]))),
        response("change-list-unknown", "any member may have changed", .changes(ChangeList(number: 8, clusters: nil))),
        response("roster-read", "a used node with a zone, and a replaced one", .roster(roster)),
        Sample(
            "located-namesakes", "a cluster of one member on n4 has the name too", correlation: 1,
            .response(
                .located(
                    changed(
                        Located(
                            cluster: cluster, machine: "kv", local: uid(1), leader: uid(1), term: 5,
                            configuration: configuration)
                    ) {
                        $0.namesakes = [
                            .init(cluster: ClusterID(high: 0, low: 1), node: node(4).name, isSingle: true)
                        ]
                    }
                ))),
        Sample(
            "cluster-started-silent", "n4 has not said whether it holds the name", correlation: 21,
            .response(
                .clusterStarted(
                    changed(ClusterStarted(cluster: cluster, leader: server(1), started: [server(1)], notStarted: [])) {
                        $0.silent = [node(4).name]
                    }))),
        Sample(
            "member-list-move", "at format level 1, the member on n3 is taking the place of that on n1",
            correlation: 24,
            .response(
                .memberList(
                    MemberList(
                        leader: server(1), term: 5, configuration: movingConfiguration, matched: [18, 18, 12],
                        next: [19, 19, 13], initial: [server(1)], isUp: [true, true, true])))),
    ]

    static let movingConfiguration = changed(mixedConfiguration) {
        ($0.formatLevel, $0.move) = (.moves, .init(old: uid(1), new: uid(3)))
    }

    static func row(_ number: UInt64) -> Roster.Node {
        let node = node(number)
        return Roster.Node(id: node.id, name: node.name, address: node.address, incarnation: node.incarnation)
    }

    private static let roster = changed(
        Roster([
            changed(row(1)) { ($0.zone, $0.isUsed, $0.offeredLevel, $0.level) = ("east", true, .moves, .moves) },
            changed(row(2)) { ($0.mark, $0.markCount) = (.replaced, 2) },
        ])
    ) { $0.approvedLevel = .moves }

    private static let leading = changed(summary(of: 1, .leading)) {
        ($0.version, $0.term, $0.leader) = (2, 5, server(1))
        ($0.lastIndex, $0.lastTerm, $0.applied) = (18, 4, 17)
    }

    private static func summary(of number: UInt64, _ state: ServerSummary.State) -> ServerSummary {
        ServerSummary(
            name: clusterName, node: node(1).name, cluster: cluster, uid: uid(number), machine: "kv", state: state,
            configuration: configuration)
    }

    private static func request(_ name: String, _ comment: String, _ request: FleetRequest) -> Sample {
        Sample(name, comment, correlation: 52, .request(.fleet(request)))
    }

    private static func response(_ name: String, _ comment: String, _ response: FleetResponse) -> Sample {
        Sample(name, comment, correlation: 52, .response(.fleet(response)))
    }

    static func changed<Value>(_ value: Value, _ change: (inout Value) -> Void) -> Value {
        var value = value
        change(&value)
        return value
    }
}
