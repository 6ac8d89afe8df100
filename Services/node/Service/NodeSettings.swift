import FlotillaKernel
import FlotillaNode
import FlotillaServing
import FlotillaStorage
import FlotillaText
import FlotillaWire
import Logging

/// The settings of the `flotilla-node` process.
struct NodeSettings {
    let node: NodeConfiguration
    let logLevel: Logger.Level
    let logFormat: LogFormat

    /// Reads and validates all settings.
    ///
    /// - Throws: `SettingError` that names the invalid setting.
    init(_ layers: SettingLayers) throws {
        var node = NodeConfiguration(
            name: try Self.name(layers.required(.name), .name),
            listen: try Self.address(layers.required(.listen), .listen),
            dataDirectory: try Self.path(layers.required(.dataDirectory), .dataDirectory), peers: try Self.peers(layers)
        )
        node.advertise = try layers.text(.advertise).map { try Self.address($0, .advertise) }
        node.certsDirectory = layers.text(.certsDirectory)
        node.tls = try layers.choice(.tls, TLSMode.allCases.map { ($0.rawValue, $0) })
        node.accessFile = layers.text(.accessFile)
        node.walDirectory = try layers.text(.walDataDirectory).map { try Self.path($0, .walDataDirectory) }
        if let zone = layers.text(.zone) { node.kernel.zone = try Self.zone(zone) }
        if let size = try layers.size(.walMaxSize) { node.walFileBytes = size }
        if let size = try layers.size(.walMaxTotal) { node.walTotalBytes = size }
        if let count = try layers.size(.walPreparedFiles) { node.walPreparedFiles = count }
        let methods: [(String, WALSyncMethod)] = [
            ("auto", .auto), ("datasync", .datasync), ("sync", .sync), ("o_sync", .oSync),
        ]
        if let method = try layers.choice(.walSyncMethod, methods) { node.walSyncMethod = method }
        try Self.setStorage(&node, layers)
        node.ownsProcess = true
        node.kernel.memoryMaxBytes = try Self.size(.memoryMax, layers, atLeast: MemoryPlan.leastLimit, atMost: 1 << 50)
        if let size = try layers.size(.memoryTableMax) { node.kernel.memoryTableBytes = size }
        if let size = try layers.size(.commandMax) {
            guard size <= Limits.commandBytesMax else {
                throw SettingError(.commandMax, "\(size) is above the limit of \(Limits.commandBytesMax)")
            }
            node.kernel.commandBytes = size
        }
        try Self.applyDiskLimits(layers, &node.kernel)
        node.kernel.clusters = try ClusterSettingsText.read(layers)
        self.node = node
        logLevel =
            try layers.choice(.logLevel, Logger.Level.allCases.map { ($0.rawValue, $0) }) ?? .info
        logFormat = try layers.choice(.logFormat, [("text", .text), ("json", .json)]) ?? .text
    }

    /// Returns warnings about settings that are ignored, or that cannot take full effect.
    static func notes(on layers: SettingLayers) throws -> [String] {
        var notes = try ClusterSettingsText.notes(on: layers)
        if let limit = try layers.size(.memoryMax) {
            if limit < 1 << 30 {
                notes.append("memory-max-bytes is below 1 GiB, so buffers may take the node above it")
            }
            if try layers.size(.memoryTableMax) ?? 0 > limit / 8 {
                notes.append(
                    "memory-table-max-bytes is above an eighth of memory-max-bytes, so the node may exceed that")
            }
        }
        return notes
    }

    /// Applies the settings for segments, snapshots, compaction, timeouts, sessions, healing and state machine upgrades
    /// to `node`.
    private static func setStorage(_ node: inout NodeConfiguration, _ layers: SettingLayers) throws {
        if let count = try size(.segmentMaxEntries, layers, atMost: 1 << 24) { node.segmentMaxEntries = count }
        if let size = try size(.segmentMaxBytes, layers, atLeast: 4_096, atMost: 1 << 30) {
            node.segmentMaxBytes = size
        }
        if let size = try layers.size(.flushMinBytes) { node.kernel.flushBytes = size }
        if let count = try layers.size(.walMaxFilesBehind) { node.kernel.logFilesBehind = count }
        if let size = try layers.size(.snapshotIntervalBytes) { node.kernel.snapshotBytes = size }
        if let count = try layers.size(.snapshotIntervalEntries) { node.kernel.snapshotInterval = count }
        if let count = try layers.size(.checkpointIntervalEntries) { node.kernel.checkpointInterval = count }
        if let count = try layers.size(.logTailEntries) { node.kernel.logTail = count }
        if let time = try layers.count(.electionTimeout, atLeast: 300, atMost: 30_000) {
            node.kernel.scaleTimeouts(toElectionTimeout: .milliseconds(time))
        }
        if let lease = try layers.seconds(.sessionLease) { node.kernel.sessionLease = lease }
        if let count = try layers.size(.sessionsPerCluster) { node.kernel.sessionsPerCluster = count }
        if let days = try layers.count(.keepDiscardedDays, atMost: 3_650) { node.kernel.discardedDays = days }
        if let seconds = try layers.count(.rebuildAfter, atMost: 31_536_000) {
            node.kernel.rebuildAfter = seconds == 0 ? nil : .seconds(seconds)
        }
        if let seconds = try layers.count(.replaceAfter, atMost: 31_536_000) {
            node.kernel.replaceAfter = seconds == 0 ? nil : .seconds(seconds)
        }
        if let heals = try layers.choice(.autoHeal, [("true", true), ("false", false)]) {
            node.kernel.healsAutomatically = heals
        }
        if let isLast = try layers.choice(.lead, [("normal", false), ("last-resort", true)]) {
            node.kernel.leadsAsLastResort = isLast
        }
        let upgrades = MachineUpgrade.allCases.map { ($0.rawValue, $0) }
        if let upgrade = try layers.choice(.machineUpgrade, upgrades) { node.kernel.machineUpgrade = upgrade }
        let halting = HaltDiffering.allCases.map { ($0.rawValue, $0) }
        if let halts = try layers.choice(.haltDiffering, halting) { node.kernel.haltDiffering = halts }
        if let count = try layers.size(.majorCompactionInterval) { node.kernel.minorCompactions = count }
    }

    private static func size(
        _ key: SettingKey, _ layers: SettingLayers, atLeast least: Int = 1, atMost most: Int
    ) throws -> Int? {
        guard let size = try layers.size(key) else { return nil }
        guard (least...most).contains(size) else { throw SettingError(key, "\(size) is not in \(least) ... \(most)") }
        return size
    }

    private static func name(_ text: String, _ key: SettingKey) throws -> NodeName {
        do { return try NodeName(text) } catch { throw SettingError(key, error.description) }
    }

    /// Validates a zone. Zones follow the rules for node names, so that they are readable in lists.
    private static func zone(_ text: String) throws -> String {
        do { return try NodeName(text).description } catch { throw SettingError(.zone, error.reason) }
    }

    private static func address(_ text: String, _ key: SettingKey) throws -> NodeAddress {
        do { return try TypedText.address(text) } catch { throw SettingError(key, "\(error)") }
    }

    private static func path(_ text: String, _ key: SettingKey) throws -> String {
        do { return try TypedText.path(text) } catch { throw SettingError(key, error.description) }
    }

    private static func peers(_ layers: SettingLayers) throws -> [(name: NodeName, address: NodeAddress)] {
        var peers: [(name: NodeName, address: NodeAddress)] = []
        for text in layers.list(.peers) {
            let parts = text.unicodeScalars.split(separator: "=", maxSplits: 1).map { TypedText.word(String($0)) }
            guard parts.count == 2 else { throw SettingError(.peers, "'\(text)' is not in the form NAME=HOST:PORT") }
            let peer = (name: try name(parts[0], .peers), address: try address(parts[1], .peers))
            if let other = peers.first(where: { $0.name == peer.name && $0.address != peer.address }) {
                throw SettingError(.peers, "\(peer.name) has two addresses, \(other.address) and \(peer.address)")
            }
            peers.append(peer)
        }
        return peers
    }

    private static func applyDiskLimits(_ layers: SettingLayers, _ kernel: inout KernelConfiguration) throws {
        if let limit = try layers.seconds(.diskStallLimit) { kernel.diskStallLimit = limit }
        if let limit = try layers.seconds(.diskHangLimit) { kernel.diskHangLimit = limit }
        guard kernel.diskHangLimit > kernel.diskStallLimit else {
            throw SettingError(.diskHangLimit, "must be longer than \(SettingKey.diskStallLimit.rawValue)")
        }
    }
}
