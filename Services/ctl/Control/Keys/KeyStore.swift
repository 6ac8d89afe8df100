import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A cluster on which the commands for keys work. They speak in the terms of `KeyValue`.
protocol KeyStore<Machine>: Sendable {
    associatedtype Machine: StateMachine

    var cluster: ClusterClient<Machine> { get }

    /// - Parameter seconds: the lifetime of a put.
    func command(for command: KeyValue.Command, seconds: Int?) throws -> Machine.Command
    func meaning(of reply: Machine.Reply) -> KeyValue.Reply
    /// The number of a write, as `--if-index` takes it.
    func index(of result: CommandResult<Machine.Reply>) -> LogIndex

    func get(_ key: KeyValue.Key, _ consistency: QueryConsistency) async throws -> KeyValue.Item?

    /// Passes the pairs whose keys begin with a prefix to `body`, page by page in key order.
    ///
    /// - Parameter limit: how many pairs at most; `nil` for all.
    /// - Returns: how many of them have a lifetime.
    @discardableResult
    func forEachPage(prefix: String, limit: Int?, _ body: ([KeyValue.Item]) throws -> Void) async throws -> Int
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
    /// The cluster of the options, which must be a `kv` or a `tree`.
    ///
    /// - Parameter permanentOnly: whether its pages leave out the keys that have a lifetime.
    func keyStore(_ client: FlotillaClient, permanentOnly: Bool = false) async throws -> any KeyStore {
        let name = try clusterName()
        let machine = try await machine(client, among: [KeyValue.registryName, Tree.registryName])
        return machine == Tree.registryName
            ? TreeKeys(cluster: client.cluster(name), isPermanentOnly: permanentOnly)
            : KeyValueKeys(cluster: client.cluster(name))
    }
}
