import FlotillaLog
import FlotillaStorage
import FlotillaWire

extension StoragePolicy {
    convenience init(_ configuration: KernelConfiguration, _ settings: ClusterSettings = ClusterSettings()) {
        let limits = SegmentLimits(
            maxBytes: settings.segmentMaxBytes ?? configuration.segmentMaxBytes,
            maxEntries: settings.segmentMaxEntries ?? configuration.segmentMaxEntries)
        self.init(
            snapshotBytes: settings.snapshotBytes ?? configuration.snapshotBytes,
            snapshotInterval: settings.snapshotInterval ?? configuration.snapshotInterval,
            checkpointInterval: settings.checkpointInterval ?? configuration.checkpointInterval,
            logTail: settings.logTail ?? configuration.logTail,
            segmentLimits: settings.segmentMaxBytes ?? settings.segmentMaxEntries == nil ? nil : limits)
    }
}

/// Selects the snapshot and segment settings of each member by the name of its cluster.
struct StoragePolicies {
    private let common: StoragePolicy
    /// The policies that apply to an exact cluster name, indexed by that name.
    private let exact: [String: StoragePolicy]
    /// The policies that apply to cluster names that start with `text`, sorted with the longest prefix first. In the
    /// settings, a prefix is followed by `*`.
    private let prefixes: [(text: String, policy: StoragePolicy)]

    init(_ configuration: KernelConfiguration) {
        common = StoragePolicy(configuration)
        var exact: [String: StoragePolicy] = [:]
        var prefixes: [(text: String, policy: StoragePolicy)] = []
        for (pattern, settings) in configuration.clusters {
            let policy = StoragePolicy(configuration, settings)
            if pattern.hasSuffix("*") {
                prefixes.append((String(pattern.dropLast()), policy))
            } else {
                exact[pattern] = policy
            }
        }
        self.exact = exact
        self.prefixes = prefixes.sorted { $0.text.utf8.count > $1.text.utf8.count }
    }

    func policy(for cluster: ClusterName) -> StoragePolicy {
        guard !exact.isEmpty || !prefixes.isEmpty else { return common }
        let name = cluster.description
        return exact[name] ?? prefixes.first { name.hasPrefix($0.text) }?.policy ?? common
    }
}
