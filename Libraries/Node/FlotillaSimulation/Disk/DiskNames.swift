/// The directory tree of a simulated disk: the visible entries, the durable entries, and the changes that are not yet
/// durable.
///
/// Paths are absolute. A change becomes durable with the next fsync of its directory. For a rename across directories,
/// an fsync of either directory is enough.
struct DiskNames {
    /// The file or directory to which a path refers.
    enum Entry {
        case directory
        case file(DiskFile)

        /// Returns whether both entries are the same file, or both are directories.
        func isSame(_ other: Entry?) -> Bool {
            switch (self, other) {
            case (.directory, .directory): true
            case (.file(let one), .file(let two)): one === two
            default: false
            }
        }
    }

    private enum Change {
        case made(String, Entry)
        case removed(String, Entry)
        case renamed(from: String, to: String, Entry)

        func isAbout(_ path: String) -> Bool {
            switch self {
            case .made(let made, _): made == path
            case .removed(let removed, _): removed == path
            case .renamed(let old, let new, _): old == path || new == path
            }
        }

        func concerns(_ directory: String) -> Bool {
            switch self {
            case .made(let path, _), .removed(let path, _): DiskNames.parent(of: path) == directory
            case .renamed(let old, let new, _):
                DiskNames.parent(of: old) == directory || DiskNames.parent(of: new) == directory
            }
        }
    }

    private var visible: [String: Entry] = ["/": .directory]
    private var durable: [String: Entry] = ["/": .directory]
    private var pending: [(number: Int, change: Change)] = []
    /// The sequence number of the last creation, removal or rename.
    private(set) var lastChange = 0

    /// The directory that holds `path`.
    static func parent(of path: String) -> String {
        guard let slash = path.utf8.lastIndex(of: UInt8(ascii: "/")), slash != path.startIndex else { return "/" }
        return String(path[..<slash])
    }

    /// Returns the last component of a path.
    static func name(of path: String) -> String {
        String(path[(path.utf8.lastIndex(of: UInt8(ascii: "/")) ?? path.startIndex)...].dropFirst())
    }

    subscript(path: String) -> Entry? { visible[path] }

    /// Returns the entry at a path after a power failure that loses all unsynced changes.
    func durableEntry(_ path: String) -> Entry? { durable[path] }

    /// The names in a directory in ascending order.
    func names(in directory: String) -> [String] {
        let start = directory == "/" ? directory : directory + "/"
        return visible.keys.compactMap { path in
            guard path.hasPrefix(start) else { return nil }
            let name = path.utf8.dropFirst(start.utf8.count)
            return name.isEmpty || name.contains(UInt8(ascii: "/")) ? nil : String(Substring(name))
        }.sorted()
    }

    /// All visible files and directories, sorted by path.
    var all: [(path: String, entry: Entry)] {
        visible.keys.sorted().compactMap { path in visible[path].map { (path, $0) } }
    }

    /// All visible files, sorted by path, except the files of deleted members, which are never read.
    var files: [(path: String, file: DiskFile)] {
        visible.keys.sorted().filter { !$0.hasPrefix("/data/discarded/") }.compactMap { path in
            if case .file(let file) = visible[path] { (path, file) } else { nil }
        }
    }

    /// All files that are visible or durable, in the order of their creation.
    var allFiles: [DiskFile] {
        var files: [Int: DiskFile] = [:]
        for names in [visible, durable] {
            for case .file(let file) in names.values { files[file.number] = file }
        }
        return files.values.sorted { $0.number < $1.number }
    }

    /// Adds a directory entry at `path`, which must not exist yet.
    mutating func make(_ path: String, _ entry: Entry) {
        visible[path] = entry
        add(.made(path, entry))
    }

    /// Removes the directory entry at `path`. The removal is not durable until the directory is synced.
    mutating func remove(_ path: String) {
        guard let entry = visible.removeValue(forKey: path) else { return }
        add(.removed(path, entry))
    }

    /// Removes the directory entry at `path` durably, as if the entry had never existed.
    mutating func lose(_ path: String) {
        visible[path] = nil
        durable[path] = nil
        pending.removeAll { $0.change.isAbout(path) }
    }

    /// Renames an entry, replacing any entry at the new path.
    mutating func rename(_ old: String, to new: String) {
        guard old != new, let entry = visible.removeValue(forKey: old) else { return }
        visible[new] = entry
        add(.renamed(from: old, to: new, entry))
    }

    /// Makes the changes in a directory durable up to sequence number `last`, which is the last change before the fsync
    /// was submitted.
    mutating func sync(_ directory: String, through last: Int) {
        pending.removeAll { number, change in
            guard number <= last, change.concerns(directory) else { return false }
            Self.apply(change, to: &durable)
            return true
        }
    }

    /// Simulates a power failure by undoing some of the changes that are not durable.
    ///
    /// - Parameter mode: Which changes survive: 0 for none, 1 for all, 2 for a random prefix, 3 for a random subset.
    /// - Returns: The number of changes that were undone.
    mutating func losePower(mode: Int, _ random: inout Randomness) -> Int {
        let prefix = random.number(0...pending.count)
        var lost = 0
        for (place, (_, change)) in pending.enumerated() {
            let isKept =
                switch mode {
                case 0: false
                case 1: true
                case 2: place < prefix
                default: random.chance(perMille: 500)
                }
            if isKept { Self.apply(change, to: &durable) } else { lost += 1 }
        }
        // Drop the contents of lost directories. In sorted order, a directory comes before its contents.
        for path in durable.keys.sorted() where path != "/" {
            if case .directory = durable[Self.parent(of: path)] { continue }
            durable[path] = nil
        }
        visible = durable
        pending = []
        return lost
    }

    private mutating func add(_ change: Change) {
        lastChange += 1
        pending.append((lastChange, change))
    }

    /// Applies a change, unless it depends on an earlier change that was lost.
    private static func apply(_ change: Change, to names: inout [String: Entry]) {
        switch change {
        case .made(let path, let entry): names[path] = entry
        case .removed(let path, let entry): if entry.isSame(names[path]) { names[path] = nil }
        case .renamed(let old, let new, let entry):
            guard entry.isSame(names[old]) else { return }
            names[old] = nil
            names[new] = entry
        }
    }
}

extension DiskNames {
    /// Creates a directory tree in which all the given entries are durable.
    init(_ entries: [(path: String, entry: Entry)]) {
        self.init()
        for (path, entry) in entries { visible[path] = entry }
        durable = visible
    }
}
