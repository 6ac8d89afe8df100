import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Plays the archiver in the restore of a counter.
struct StagedRestore {
    let fleet: KernelFleet
    let node: Int
    let name: ClusterName
    let cluster: ClusterID
    let uid: ServerUID
    var client: TestClient

    /// Stages a member on `node`, and uploads a log that adds `total`, unless that is `nil`.
    init(
        _ name: String = "c", total: Int64? = 1_000, machine: String = "counter", id: UInt64 = 60, on node: Int,
        of fleet: KernelFleet
    ) throws {
        (self.fleet, self.node, self.name) = (fleet, node, try ClusterName(name))
        (cluster, uid) = (ClusterID(high: id, low: id), ServerUID(high: id, low: 50))
        client = fleet.client(of: fleet[node])
        let request = ArchiveRequest.RestoreServer(
            cluster: cluster, name: self.name, uid: uid, machine: machine, machineConfiguration: ByteBuffer(),
            timeoutMilliseconds: 1_000)
        try #require(client.response(client.ask(.archive(.restoreServer(request)))) == .done)
        if let total { try upload([TestClient.addition(total)]) }
    }

    var server: HostedServer? { fleet[node].kernel.servers[uid] }

    func upload(_ commands: [ByteBuffer]) throws {
        var entries = ByteBuffer()
        entries.writeEntry(.noop, ByteBuffer(integer: UInt32(0)), at: 1, 7, time: 5)
        for (offset, command) in commands.enumerated() {
            var body = ByteBuffer(bytes: [0, 0, 0, 0])
            body.writeImmutableBuffer(command)
            entries.writeEntry(.command, body, at: LogIndex(2) + offset, 7, time: 5)
        }
        try #require(
            client.response(client.ask(.archive(.restoreEntries(uid, entries, timeoutMilliseconds: 1_000)))) == .done)
    }

    /// Returns the decision to start a cluster with members on this node and on `others`.
    func decision(replacing old: HostedServer? = nil, pause: UInt32 = 0, others: [Int] = []) -> RestoreDecision {
        let members = ([node] + others).map { number in
            Member(
                id: ServerID(cluster: name, node: fleet[number].name),
                uid: number == node ? uid : ServerUID(high: uid.high, low: UInt64(number)), nodeID: fleet[number].id,
                address: fleet[number].address, role: number == node ? .voter : .promotable(target: .zero))
        }
        return RestoreDecision(
            replaced: old.map { .init(cluster: $0.clusterID, term: $0.core.term, pauseMilliseconds: pause) },
            lastIndex: server?.core.lastIndex ?? .zero, members: ClusterConfiguration(members: members))
    }

    @discardableResult
    func send(_ decision: RestoreDecision) -> UInt64 {
        client.ask(.archive(.decideRestore(uid, decision, timeoutMilliseconds: 60_000)))
    }

    func decide(_ decision: RestoreDecision) -> ClientResponse? {
        let asked = send(decision)
        _ = fleet.run(atMost: 60_000) { client.response(asked) != nil }
        return client.response(asked)
    }
}
