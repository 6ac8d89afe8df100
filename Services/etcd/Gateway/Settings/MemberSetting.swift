import FlotillaServing
import FlotillaText

/// The `members` setting, which selects the gateways that appear in etcd's member list.
enum MemberSetting: Equatable, Sendable {
    struct Member: Equatable {
        /// The gateway's name, or `nil` to use its URL as the name.
        let name: String?
        var url: ClientURL
    }

    /// List the running gateways that have announced themselves in the store.
    case announced
    /// List only this gateway, under the address to which the client connected.
    case dialled
    case listed([Member])

    init(_ entries: [String]?, scheme: String) throws {
        guard let entries, entries != ["dialled"] else {
            self = entries == nil ? .announced : .dialled
            return
        }
        var members: [Member] = []
        for entry in entries {
            let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map {
                TypedText.word(String($0))
            }
            let name = parts.count == 2 ? parts[0] : nil
            let url = try ClientURL(parts[parts.count - 1], scheme: scheme, of: "members")
            if let name, !(1...255).contains(name.utf8.count) {
                throw ServiceSettingError("members", "the name of \(url) must have 1 to 255 bytes")
            }
            if members.contains(where: { $0.url == url || name != nil && $0.name == name }) {
                throw ServiceSettingError("members", "'\(entry)' repeats a name or a URL")
            }
            members.append(Member(name: name, url: url))
        }
        self = .listed(members)
    }

    /// Returns this gateway's entry in the configured list, found by name if the gateway has a name, and otherwise by
    /// URL. Returns `nil` if no list is configured.
    func own(named name: String?, at url: ClientURL) throws -> Member? {
        guard case .listed(let members) = self else { return nil }
        if let own = members.first(where: { name == nil ? $0.url == url : $0.name == name }) { return own }
        throw ServiceSettingError(
            "members",
            "this gateway, \(name ?? url.description), is not listed; set name or advertise-client-url to its entry")
    }

    /// Returns the setting with the port of every listed gateway replaced by `port`, for a store that is served on its
    /// own port.
    func moved(to port: Int) throws -> Self {
        guard case .listed(var members) = self else { return self }
        for position in members.indices { members[position].url.port = port }
        guard Set(members.map(\.url)).count == members.count, port != 0 else {
            throw ServiceSettingError(
                "members", "with store, each gateway needs a host of its own, and each store a fixed port")
        }
        return .listed(members)
    }
}
