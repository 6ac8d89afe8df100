import FlotillaWire

/// The cluster configurations in a Raft log, starting with the last committed configuration.
///
/// A configuration takes effect as soon as it is appended. If its entry is truncated, the previous configuration takes
/// effect again (Ongaro and Ousterhout 2014, section 6).
@usableFromInline
struct ConfigurationHistory: Sendable {
    @usableFromInline typealias Item = (index: LogIndex, configuration: ClusterConfiguration)

    /// The configurations in ascending order of log index. Never empty.
    @usableFromInline private(set) var items: [Item] { didSet { isSingle = items.count == 1 } }
    /// Whether `items` has exactly one element. Cached so that the check on every commit does not load the array from
    /// memory.
    private var isSingle = false

    /// Creates a history from the configurations in a recovered log.
    ///
    /// If no configuration is at or before `commitIndex`, an empty configuration is inserted at index 0. It takes
    /// effect if all the uncommitted configurations are truncated.
    ///
    /// - Parameter commitIndex: The commit index at startup.
    init(_ items: [Item], commitIndex: LogIndex) {
        let hasBase = items.first.map { $0.index <= commitIndex } ?? false
        self.items = (hasBase ? [] : [(index: .zero, configuration: ClusterConfiguration(members: []))]) + items
        isSingle = self.items.count == 1
    }

    /// The configuration in effect, with the index of its log entry.
    @inlinable var latest: Item { items[items.count - 1] }

    /// The configuration before the latest, or the latest configuration if there is no other.
    var previous: ClusterConfiguration { items[max(0, items.count - 2)].configuration }

    /// The last configuration at or before `commitIndex`.
    func committed(at commitIndex: LogIndex) -> Item {
        items.last { $0.index <= commitIndex } ?? items[0]
    }

    /// Appends a configuration.
    mutating func append(index: LogIndex, _ configuration: ClusterConfiguration) {
        precondition(index > latest.index, "configuration at \(index) behind the one at \(latest.index)")
        items.append((index: index, configuration: configuration))
    }

    /// Removes the configurations from `index` on. The oldest configuration is committed and is never removed.
    ///
    /// - Returns: Whether any configuration was removed.
    mutating func truncate(from index: LogIndex) -> Bool {
        let count = items.count
        while items.count > 1, latest.index >= index { items.removeLast() }
        return items.count < count
    }

    /// Removes the configurations that can never take effect again because a later configuration is committed.
    ///
    /// - Returns: Whether any configuration was removed.
    mutating func forget(before commitIndex: LogIndex) -> Bool {
        if isSingle { return false }
        let count = items.count
        while items.count > 1, items[1].index <= commitIndex { items.removeFirst() }
        return items.count < count
    }

    /// Whether any of the configurations contains the member `uid`.
    func names(_ uid: ServerUID) -> Bool { items.contains { $0.configuration.member(uid) != nil } }
}
