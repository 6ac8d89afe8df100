import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// The `KeyStore` for a cluster that runs the `kv` state machine.
struct KeyValueKeys: KeyStore {
    let cluster: ClusterClient<KeyValue>

    func command(for command: KeyValue.Command, seconds: Int?) throws -> KeyValue.Command {
        guard seconds != nil else { return command }
        throw ControlFailure(
            ControlFailure.refused, "cluster '\(cluster.name)' runs the state machine 'kv'; --ttl needs 'tree'",
            code: .wrongMachine)
    }

    func meaning(of reply: KeyValue.Reply) -> KeyValue.Reply { reply }

    func index(of result: CommandResult<KeyValue.Reply>) -> LogIndex { result.index }

    func get(_ key: KeyValue.Key, _ consistency: QueryConsistency) async throws -> KeyValue.Item? {
        guard case .item(let item) = try await cluster.query(.get(key), consistency: consistency) else { return nil }
        return item
    }

    /// Lists the keys with one query per page. Each page is consistent, but the pages together are not a consistent
    /// snapshot.
    func forEachPage(
        prefix: String, limit: Int?, includesExpiring: (KeyValue.Key) throws -> Bool,
        _ body: ([KeyValue.Item]) throws -> Void
    ) async throws {
        var after: KeyValue.Key?
        var left = limit ?? .max
        while true {
            let page = KeyValue.Query.list(
                prefix: Array(prefix.utf8), after: after, limit: min(left, Limits.listKeys))
            guard case .page(let items, let more) = try await cluster.query(page) else {
                throw ControlFailure(
                    ControlFailure.refused, "the cluster returned an unexpected result for a list query", code: .failed)
            }
            try body(items)
            left -= items.count
            guard more, left > 0, let last = items.last else { return }
            after = last.key
        }
    }
}
