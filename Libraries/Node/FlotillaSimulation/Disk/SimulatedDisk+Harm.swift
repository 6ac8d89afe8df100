/// Kinds of corruption that `Doctor`, the offline checker of data directories, must detect.
extension SimulatedDisk {
    /// The length of a write-ahead log file's header.
    private static let blockBytes = 4_096

    /// Corrupts the data directory in one randomly chosen, detectable way.
    ///
    /// - Returns: A description of the corruption, or `nil` if the disk has no suitable file.
    func harmAnything(using random: inout Randomness) -> String? {
        switch random.number(0...11) {
        case 0, 1: corruptAtRest(random.pick(DiskCorruption.allCases), using: &random)
        case 2, 3: corruptServerFile(using: &random)
        case 4: spoilServerFile(using: &random)
        case 5: flipSmallFile(using: &random)
        case 6: loseSmallFile(using: &random)
        case 7: cutServerFile(using: &random)
        case 8: loseIdentities(using: &random)
        case 9: addForeignFile(using: &random)
        default: harmHead(using: &random)
        }
    }

    /// The files that `Doctor` examines. Temporary files and the retained files of deleted members are excluded.
    private var examined: [(path: String, file: DiskFile)] {
        names.files.filter { !$0.path.hasPrefix("/data/discarded/") && !$0.path.hasSuffix(".tmp") }
    }

    private var smallFiles: [(path: String, file: DiskFile)] {
        examined.filter { !Self.isSegmentOrSnapshot($0.path) && !Self.isLogFile($0.path) && $0.file.cached.count > 12 }
    }

    private func flipSmallFile(using random: inout Randomness) -> String? {
        guard !smallFiles.isEmpty else { return nil }
        let (path, file) = random.pick(smallFiles)
        // Skip the first 12 bytes, which end with the minor format version. A change to the minor version would not be
        // detected.
        let place = random.number(12...file.cached.count - 1)
        flipBit(path, offset: place, bit: random.number(0...7))
        return "a bit of byte \(place) of \(path) flipped"
    }

    private func loseSmallFile(using random: inout Randomness) -> String? {
        // `Doctor` accepts the absence of these files, because other nodes supply them or a node may never have written them.
        let optional = ["/data/approved", "/data/fleet", "/data/trees", "/data/diverged", "/data/restores"]
        let needed = smallFiles.filter { !optional.contains($0.path) }
        guard !needed.isEmpty else { return nil }
        let path = random.pick(needed).path
        loseFile(path)
        return "\(path) is gone"
    }

    /// Truncates a segment or a snapshot, as an interrupted copy would.
    private func cutServerFile(using random: inout Randomness) -> String? {
        let victims = examined.filter { Self.isSegmentOrSnapshot($0.path) && !$0.file.cached.isEmpty }
        guard !victims.isEmpty else { return nil }
        let (path, file) = random.pick(victims)
        let size = random.number(0...file.cached.count - 1)
        _ = file.cut(to: size)
        return "\(path) ends after \(size) bytes"
    }

    /// Deletes either both files that identify the node that owns the data directory, or the whole write-ahead log
    /// directory.
    private func loseIdentities(using random: inout Randomness) -> String {
        let paths = random.pick([
            ["/data/node", "/data/wal/owner"], names(in: "/data/wal").map { "/data/wal/\($0)" } + ["/data/wal"],
        ])
        for path in paths { loseFile(path) }
        return "\(paths.joined(separator: ", ")) are gone"
    }

    private func addForeignFile(using random: inout Randomness) -> String {
        let path = random.pick(["/data", "/data/wal", "/data/servers"].filter(exists)) + "/notes.txt"
        names.make(path, .file(makeFile()))
        return "somebody has made \(path)"
    }

    /// Corrupts the header of a random file: changes its format version, zeroes its first block, or makes its first
    /// sector unreadable.
    private func harmHead(using random: inout Randomness) -> String? {
        // Skip write-ahead log files that are preallocated but still unused.
        let victims = examined.filter { path, file in
            Self.isLogFile(path) ? file.cached.dropFirst(Self.blockBytes).first ?? 0 != 0 : file.cached.count > 12
        }
        guard !victims.isEmpty else { return nil }
        let (path, file) = random.pick(victims)
        switch random.number(0...2) {
        case 0:
            flipBit(path, offset: 8, bit: 1)
            return "\(path) has another format version"
        case 1:
            file.corrupt(0..<min(file.cached.count, Self.blockBytes)) {
                $0.initializeMemory(as: UInt8.self, repeating: 0)
            }
            return "the first block of \(path) is empty"
        default:
            file.spoil(0)
            return "the first sector of \(path) can't be read any more"
        }
    }
}
