import FlotillaAccess
import FlotillaWire
import NIOCore
import Testing

@Suite struct RequestPlaceTests {
    private static let server = ServerUID(high: 1, low: 2)

    private static func requests() throws -> [(ClientRequest, RequestPlace)] {
        let (name, node) = (try ClusterName("kv"), try NodeName("n1"))
        let (cluster, address) = (ClusterID(high: 3, low: 4), NodeAddress(host: "h", port: 1))
        let start = ClientRequest.StartCluster(
            cluster: cluster, name: name, machine: "kv", machineConfiguration: ByteBuffer(), nodes: [node],
            timeoutMilliseconds: 1)
        let restore = ArchiveRequest.RestoreServer(
            cluster: cluster, name: name, uid: server, machine: "kv", machineConfiguration: ByteBuffer(),
            timeoutMilliseconds: 1)
        return [
            (.locate(cluster: name, waits: false, timeoutMilliseconds: 1), .cluster(name)),
            (.controlServer(name, .delete, timeoutMilliseconds: 1), .cluster(name)),
            (.startCluster(start), .cluster(name)), (.archive(.restoreServer(restore)), .cluster(name)),
            (.deleteCluster(server, timeoutMilliseconds: 1), .server(server)),
            (.archive(.readLog(server, from: .zero, timeoutMilliseconds: 1)), .server(server)),
            (.listClusters(after: name), .node), (.meetNode(node, address, timeoutMilliseconds: 1), .node),
            (.archive(.watch(after: 0, timeoutMilliseconds: 1)), .node),
            (.fleet(.findCluster(name, size: 3)), .cluster(name)),
            (.fleet(.inspectCluster(name, cluster)), .cluster(name)),
            (.fleet(.controlServer(name, server, .delete, timeoutMilliseconds: 1)), .cluster(name)),
            (.fleet(.listServers(after: name)), .node), (.fleet(.listChanges(after: 0)), .node),
            (.fleet(.readRoster), .node), (.fleet(.drainNode(true)), .node),
            (.fleet(.markNode(NodeID(high: 5, low: 6), .leaving, count: 0)), .node),
            (.fleet(.approveFormatLevel(.moves)), .node),
        ]
    }

    @Test func `a request's permission is checked for its cluster, its member or the whole node`() throws {
        for (request, place) in try Self.requests() { #expect(request.place == place, "\(request)") }
    }

    @Test func `every sample client request has a frame type that clients may send`() throws {
        for (request, _) in try Self.requests() {
            #expect(request.frameType.admission != .answer && request.frameType.admission != .nodes)
        }
    }
}
