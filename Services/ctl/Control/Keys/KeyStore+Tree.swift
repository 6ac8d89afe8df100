import Flotilla
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The `KeyStore` for a cluster that runs a tree. Tree revisions are reported where a `kv` cluster reports log indexes.
struct TreeKeys: KeyStore {
    let cluster: ClusterClient<Tree>

    func command(for command: KeyValue.Command, seconds: Int?) -> Tree.Command {
        switch command {
        case .delete(let key): return .perform(.delete(Tree.Delete(Tree.KeyRange(key))))
        case .put(let key, let value, let expected):
            let put = Tree.Operation.put(Tree.Put(key, value, lifetime: seconds.map(Tree.Lifetime.seconds) ?? .forever))
            guard let expected else { return .perform(put) }
            let range = Tree.KeyRange(key)
            let isExpected = Tree.Condition.number(range, .revision, .equal, Int64(clamping: expected.rawValue))
            return .perform(
                .transaction(Tree.Transaction(if: [isExpected], then: [put], else: [.read(Tree.Read(range, .keys))])))
        }
    }

    func meaning(of reply: Tree.Reply) -> KeyValue.Reply {
        switch reply.outcome {
        case .stored, .transaction(true, _): return .stored
        case .deleted(let count, _): return count > 0 ? .deleted : .notFound
        case .refused(let refusal): return .refused(refusal.message)
        case .transaction(false, let outcomes):
            guard case .page(let page)? = outcomes.first else { fallthrough }
            return .conflict(current: page.items.first.map { KeyValue.Item($0).index })
        default: return .refused("the tree returned an unexpected result for this request")
        }
    }

    func index(of result: CommandResult<Tree.Reply>) -> LogIndex { LogIndex(UInt64(result.reply.revision)) }

    func get(_ key: KeyValue.Key, _ consistency: QueryConsistency) async throws -> KeyValue.Item? {
        try await cluster.get(TreePath(key: key), consistency: consistency).map(KeyValue.Item.init)
    }

    func forEachPage(
        prefix: String, limit: Int?, includesExpiring: (KeyValue.Key) throws -> Bool,
        _ body: ([KeyValue.Item]) throws -> Void
    ) async throws {
        let range = Tree.KeyRange(prefix: Array(prefix.utf8))
        var (page, bytes) = ([KeyValue.Item](), 0)
        for try await item in cluster.list(from: range.start, to: range.end).prefix(limit ?? .max) {
            guard try item.lifetime == .forever || includesExpiring(item.key) else { continue }
            page.append(KeyValue.Item(item))
            bytes += item.key.bytes.count + item.value.readableBytes
            guard bytes >= 64 << 10 else { continue }
            try body(page)
            (page, bytes) = ([], 0)
        }
        try body(page)
    }
}

extension KeyValue.Item {
    init(_ item: Tree.Item) { self.init(key: item.key, value: item.value, index: LogIndex(UInt64(item.revision))) }
}
