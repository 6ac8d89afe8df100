import FlotillaEmbeddedKit

/// Compiles only if FlotillaEmbeddedKit is sufficient to configure and run a node. Do not add imports to this file.
enum EmbeddedKitUse {
    static func configure(_ node: inout NodeConfiguration) {
        node.certsDirectory = "certs"
        node.tls = .require
        node.walSyncMethod = .datasync
        node.kernel.machineUpgrade = .manual
        node.kernel.haltDiffering = .shipped
        node.kernel.raft.electionTimeout = .seconds(2)
        node.kernel.clusters["names", default: ClusterSettings()].snapshotBytes = 1 << 20
    }

    static func run() async throws {
        let store = try StoreService(in: "data", of: CounterMachine.self, settings: ByteBuffer(string: ""))
        do { try await store.run() } catch let error as StorageError where error.code == .locked { print(error) }
    }
}
