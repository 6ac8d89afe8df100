import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Lets commands such as `put`, `get` and `import` work on both `kv` and `tree` clusters, by translating from and to
/// the types of `KeyValue`.
protocol KeyStore<Machine>: Sendable {
    associatedtype Machine: StateMachine

    var cluster: ClusterClient<Machine> { get }

    /// Translates a put or delete into a command of this cluster's state machine.
    ///
    /// - Parameter seconds: the TTL of a put; `nil` for a permanent key.
    func command(for command: KeyValue.Command, seconds: Int?) throws -> Machine.Command
    func meaning(of reply: Machine.Reply) -> KeyValue.Reply
    /// Returns the index or revision of a write, in the form that `--if-index` expects.
    func index(of result: CommandResult<Machine.Reply>) -> LogIndex

    func get(_ key: KeyValue.Key, _ consistency: QueryConsistency) async throws -> KeyValue.Item?

    /// Passes the pairs whose keys begin with `prefix` to `body`, page by page in key order.
    ///
    /// - Parameters:
    ///   - limit: the maximum number of pairs; `nil` for all.
    ///   - includesExpiring: returns whether to include a key that has a limited lifetime, such as a TTL or a lease.
    func forEachPage(
        prefix: String, limit: Int?, includesExpiring: (KeyValue.Key) throws -> Bool,
        _ body: ([KeyValue.Item]) throws -> Void
    ) async throws
}

extension KeyStore {
    /// Runs a put or a delete, and throws if it has no effect.
    func write(_ wanted: KeyValue.Command, of key: String, seconds: Int? = nil) async throws -> WrittenView {
        var result = try await cluster.process(command(for: wanted, seconds: seconds))
        try meaning(of: result.reply).check(key: key)
        result.index = index(of: result)
        return WrittenView(result)
    }

    func importAll(of source: any RecordSource, _ ledger: ImportLedger, errors: ControlOutput) async {
        await Importer(store: self, ledger: ledger, errors: errors, source: source).run()
    }
}

extension GlobalOptions {
    /// Returns the `KeyStore` for the cluster selected by `--cluster`. Throws unless the cluster runs `kv` or `tree`.
    func keyStore(_ client: FlotillaClient) async throws -> any KeyStore {
        let name = try clusterName()
        let machine = try await machine(client, among: [KeyValue.registryName, Tree.registryName])
        return machine == Tree.registryName
            ? TreeKeys(cluster: client.cluster(name, running: nil))
            : KeyValueKeys(cluster: client.cluster(name, running: nil))
    }
}
