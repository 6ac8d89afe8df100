import Crypto
import EtcdMessages
import Flotilla
import Foundation
import SwiftProtobuf

/// Members, status and alarms. To etcd's clients, each gateway is a member.
extension Call {
    /// From this version on, Kubernetes serves consistent lists from its cache.
    static let etcdVersion = "3.5.13"

    func members(_: EmptyRequest) async throws -> MemberListResponse {
        let status = try await link.ask(.status, mayBeStale: true).answer.status()
        var response = MemberListResponse()
        response.header = link.header(at: 0)
        response.members = gateways(in: status).map { gateway in
            .with {
                ($0.id, $0.name) = (gateway.memberID, gateway.name)
                ($0.clientUrls, $0.peerUrls) = ([gateway.clientURL], gateway.peerUrls)
            }
        }
        return response
    }

    /// A gateway that has crashed and restarted has two announcements for a while. The newer one counts.
    private func gateways(in status: Tree.Status) -> [GatewayAnnouncement] {
        // Other programs may announce other things.
        let all = status.announcements.compactMap { try? GatewayAnnouncement(serializedBytes: $0.content) } + [link.own]
        var names: Set<String> = [""]
        return all.reversed().filter { names.insert($0.name).inserted }.sorted { $0.name < $1.name }
    }

    func status(_: EmptyRequest) async throws -> StatusResponse {
        // If no leader answers in time, any member does, and the status says so. The second query throws what lasts.
        let current = try? await link.ask(.status, timeout: .seconds(2))
        let result = if let current { current } else { try await link.ask(.status, mayBeStale: true) }
        let status = try result.answer.status()
        let leader = gateways(in: status).first { $0.home == result.name?.node.description } ?? link.own
        return .with {
            ($0.header, $0.version, $0.leader) = (
                link.header(at: result.answer.revision), Self.etcdVersion, leader.memberID
            )
            ($0.dbSize, $0.dbSizeInUse) = (Int64(status.byteCount), Int64(status.byteCount))
            ($0.raftIndex, $0.raftAppliedIndex) = (result.index.rawValue, result.index.rawValue)
            $0.raftTerm = result.term.rawValue
            if current == nil { ($0.leader, $0.errors) = (0, [EtcdError.noLeader.message]) }
            if status.isFull { $0.errors += ["memberID:\(link.own.memberID) alarm:NOSPACE "] }
        }
    }

    func alarms(_ request: AlarmRequest) async throws -> AlarmResponse {
        guard request.action == .get else {
            throw EtcdError(
                .unimplemented,
                "action: alarms can only be listed. NOSPACE ends once there is room: delete keys, and compact with "
                    + "'flotilla history'")
        }
        var response = AlarmResponse()
        if try await link.ask(.status).answer.status().isFull, request.alarm != .corrupt {
            response.alarms = [.with { ($0.memberID, $0.alarm) = (link.own.memberID, .nospace) }]
        }
        return response
    }
}

extension GatewayAnnouncement {
    /// It is never 0, which means "none" to clients.
    var memberID: UInt64 { max(1, SHA256.hash(data: Data(name.utf8)).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }) }
}

extension Tree.Reply {
    fileprivate func status() throws -> Tree.Status {
        guard case .status(let status) = outcome else { throw Tree.Outcome.unexpected }
        return status
    }
}
