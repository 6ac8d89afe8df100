import Crypto
import EtcdMessages
import Flotilla
import Foundation
import SwiftProtobuf

/// The gateways that serve a store, which the gateway presents to etcd clients as the etcd cluster's members.
struct MemberList: Sendable {
    let own: GatewayAnnouncement
    private let setting: MemberSetting
    private let inherited: Set<SessionID>

    /// Creates the member list of the gateway that `own` describes.
    ///
    /// - Parameter inherited: The sessions of gateway announcements to ignore, because they have no cluster ID and were
    ///   copied by a restore from backup.
    init(_ setting: MemberSetting, own: GatewayAnnouncement, inherited: Set<SessionID>) {
        (self.setting, self.own, self.inherited) = (setting, own, inherited)
    }

    /// Returns the gateways to report in etcd's member list.
    ///
    /// - Parameters:
    ///   - announced: The gateways that have announced themselves in the store, oldest first.
    ///   - dialled: The URL to which the client connected, if its request says so.
    func gateways(announced: [AnnouncedGateway], dialled: ClientURL? = nil) -> [GatewayAnnouncement] {
        let ofStore = announced.filter {
            [0, own.clusterID].contains($0.gateway.clusterID) && !inherited.contains($0.session)
        }
        // Keep the newer announcement for each name, because a gateway that crashed and restarted has two announcements
        // until its old session expires.
        let running = Dictionary((ofStore.map(\.gateway) + [own]).map { ($0.name, $0) }) { _, newer in newer }
        func gateway(named name: String, at url: String) -> GatewayAnnouncement {
            var gateway = running[name] ?? GatewayAnnouncement()
            (gateway.name, gateway.clientURL) = (name, url)
            return gateway
        }
        switch setting {
        case .announced: return running.values.sorted { $0.name < $1.name }
        case .dialled: return [gateway(named: own.name, at: dialled?.description ?? own.clientURL)]
        case .listed(let members): return members.map { gateway(named: $0.name ?? "\($0.url)", at: "\($0.url)") }
        }
    }
}

typealias AnnouncedGateway = (session: SessionID, gateway: GatewayAnnouncement)

extension Tree.Status {
    var gateways: [AnnouncedGateway] {
        announcements.compactMap { announcement in
            // Skip announcements that do not describe a gateway, because other applications can store their own
            // announcements in the tree.
            guard let gateway = try? GatewayAnnouncement(serializedBytes: announcement.content), !gateway.name.isEmpty
            else { return nil }
            return (announcement.session, gateway)
        }
    }
}

extension GatewayAnnouncement {
    /// The gateway's etcd member ID, derived from its name. The ID is never 0, which etcd clients interpret as "no
    /// member".
    var memberID: UInt64 { max(1, SHA256.hash(data: Data(name.utf8)).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }) }
}
