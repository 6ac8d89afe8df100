import FlotillaServing
import FlotillaText

/// Which gateways are in the member list.
enum MemberSetting: Equatable, Sendable {
    struct Member: Equatable {
        /// `nil` if its URL is its name.
        let name: String?
        var url: ClientURL
    }

    /// Those that run, and have announced themselves in the store.
    case announced
    /// This gateway alone, under the address that the client has dialled.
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

    /// This gateway's entry, by its name if it has one, and otherwise by its URL. `nil` without a list.
    func own(named name: String?, at url: ClientURL) throws -> Member? {
        guard case .listed(let members) = self else { return nil }
        if let own = members.first(where: { name == nil ? $0.url == url : $0.name == name }) { return own }
        throw ServiceSettingError(
            "members",
            "this gateway, \(name ?? url.description), is not listed; set name or advertise-client-url to its entry")
    }

    /// The same gateways, for a store that has this port on each of their hosts.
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
