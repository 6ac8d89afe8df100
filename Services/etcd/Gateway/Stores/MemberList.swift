import Crypto
import EtcdMessages
import Flotilla
import Foundation
import SwiftProtobuf

/// The gateways of a store. To etcd's clients they are its members.
struct MemberList: Sendable {
    let own: GatewayAnnouncement
    private let setting: MemberSetting
    private let inherited: Set<SessionID>

    /// - Parameter inherited: the announcements without a cluster's ID that a restore has copied.
    init(_ setting: MemberSetting, own: GatewayAnnouncement, inherited: Set<SessionID>) {
        (self.setting, self.own, self.inherited) = (setting, own, inherited)
    }

    /// - Parameters:
    ///   - announced: the announcements in the store, the oldest first.
    ///   - dialled: the URL that the client has used, if it has told.
    func gateways(announced: [AnnouncedGateway], dialled: ClientURL? = nil) -> [GatewayAnnouncement] {
        let ofStore = announced.filter {
            [0, own.clusterID].contains($0.gateway.clusterID) && !inherited.contains($0.session)
        }
        // A gateway that has crashed and restarted has two announcements for a while. The newer one counts.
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
            // Other programs may announce other things.
            guard let gateway = try? GatewayAnnouncement(serializedBytes: announcement.content), !gateway.name.isEmpty
            else { return nil }
            return (announcement.session, gateway)
        }
    }
}

extension GatewayAnnouncement {
    /// It is never 0, which means "none" to clients.
    var memberID: UInt64 { max(1, SHA256.hash(data: Data(name.utf8)).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }) }
}
