import FlotillaWire

/// The configurations in a log, from the last committed one on. Each is in force as soon as it is appended. If it is
/// truncated, the one before it is in force again (Ongaro and Ousterhout 2014, section 6).
struct ConfigurationHistory: Sendable {
    typealias Item = (index: LogIndex, configuration: ClusterConfiguration)

    /// Ascending by index, never empty.
    private(set) var items: [Item] { didSet { isSingle = items.count == 1 } }
    /// Whether there is only one item. Each commit asks that, and need not fetch the array from memory.
    private var isSingle = false

    /// - Parameter commitIndex: the commit index at the start. A later configuration may be truncated. If there is no
    ///   earlier one, that leaves a configuration without members.
    init(_ items: [Item], commitIndex: LogIndex) {
        let hasBase = items.first.map { $0.index <= commitIndex } ?? false
        self.items = (hasBase ? [] : [(index: .zero, configuration: ClusterConfiguration(members: []))]) + items
        isSingle = self.items.count == 1
    }

    /// The configuration in force, with the index of its entry.
    var latest: Item { items[items.count - 1] }

    /// The configuration before the latest; the latest if there is no other.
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

    /// Removes the configurations from `index` on, except the oldest one, which is committed.
    ///
    /// - Returns: whether any was removed.
    mutating func truncate(from index: LogIndex) -> Bool {
        let count = items.count
        while items.count > 1, latest.index >= index { items.removeLast() }
        return items.count < count
    }

    /// Forgets configurations that can't return, since a later one is committed.
    ///
    /// - Returns: whether there were any.
    mutating func forget(before commitIndex: LogIndex) -> Bool {
        if isSingle { return false }
        let count = items.count
        while items.count > 1, items[1].index <= commitIndex { items.removeFirst() }
        return items.count < count
    }

    /// Whether any of the configurations names a server.
    func names(_ uid: ServerUID) -> Bool { items.contains { $0.configuration.member(uid) != nil } }
}
