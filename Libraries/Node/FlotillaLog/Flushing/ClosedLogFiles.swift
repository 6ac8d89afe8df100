import DequeModule
import FlotillaStorage
import FlotillaWire

/// The closed (full) files of the write-ahead log that some member still needs, oldest first.
struct ClosedLogFiles {
    /// The files, in ascending order of their sequence numbers.
    private(set) var files: Deque<WALFileContents> = []
    /// The sequence number of the most recently closed file, even if that file has since been released.
    private var lastSequence: UInt64?
    /// The sequence number of the file out of which all members were last asked to move their entries, because too many
    /// closed files had accumulated.
    private var fileToEmpty: UInt64?
    /// The members that are entering the `lost` state and whose remaining entries are being flushed to segments. WAL
    /// files that contain entries of these members are not released.
    private var held: Set<ServerUID> = []
    /// The final flushes of `lost` members that failed because the disk was full, and must be retried. Invariant: each
    /// of these members is in `held`.
    private var failedFlushes: [(server: ServerUID, order: FlushOrder)] = []

    /// The number of members that have entries in the most recently closed file.
    private(set) var writers = 0

    var count: Int { files.count }
    /// Whether all members have already been asked to move their entries out of the oldest file.
    var isEmptyingOldest: Bool { files.first?.sequence == fileToEmpty }

    /// Returns the member's share (the summary of its entries) in each file that contains entries of the member, oldest
    /// file first.
    func shares(of server: ServerUID) -> [(share: WALFileContents.Share, file: UInt64)] {
        files.compactMap { file in file.share(of: server).map { ($0, file.sequence) } }
    }

    /// Adds a newly closed file.
    ///
    /// - Throws: `corrupt` if the file's sequence number is not higher than that of the previous file. This is an error
    ///   and not a precondition, because the numbers are read from disk.
    mutating func append(_ file: WALFileContents) throws(StorageError) {
        if let lastSequence, file.sequence <= lastSequence {
            throw StorageError(.corrupt, "write-ahead log file \(file.sequence) was closed after file \(lastSequence)")
        }
        lastSequence = file.sequence
        files.append(file)
        writers = file.shares.count
    }

    mutating func beginEmptyingOldest() { fileToEmpty = files.first?.sequence }

    /// Records a truncation of a member's log, so that no WAL file is retained for the truncated entries. Otherwise the
    /// entries that replace them could wait indefinitely for that file to be released.
    mutating func truncate(_ server: ServerUID, from index: LogIndex) {
        for file in files.indices {
            guard let place = files[file].place(of: server) else { continue }
            files[file].shares[place].last = min(files[file].shares[place].last, index.previous)
        }
    }

    /// Removes the oldest files as long as no member needs them.
    ///
    /// - Returns: The sequence number after that of the last removed file, or `nil` if no file was removed.
    mutating func removeReleasable(_ isReleasable: (WALFileContents.Share, _ file: UInt64) -> Bool) -> UInt64? {
        var oldest: UInt64?
        while let file = files.first?.sequence {
            while let share = files[0].shares.last, !held.contains(share.server), isReleasable(share, file) {
                files[0].shares.removeLast()
            }
            guard files[0].shares.isEmpty else { break }
            oldest = files.removeFirst().sequence + 1
        }
        return oldest
    }

    func isHeld(for server: ServerUID) -> Bool { held.contains(server) }
    mutating func hold(for server: ServerUID) { held.insert(server) }
    mutating func endHold(for server: ServerUID) { held.remove(server) }
    mutating func flushFailed(_ order: FlushOrder, of server: ServerUID) {
        precondition(held.contains(server), "no WAL files are held for server \(server)")
        failedFlushes.append((server, order))
    }

    mutating func removeFailedFlushes() -> [(server: ServerUID, order: FlushOrder)] {
        defer { failedFlushes = [] }
        return failedFlushes
    }
}

extension WALFileContents {
    /// Returns the summary of a member's entries in this file, or `nil` if the file has no entries of that member.
    func share(of uid: ServerUID) -> Share? { place(of: uid).map { shares[$0] } }

    /// Returns the position of a member's element in `shares`, or `nil` if the file has no entries of that member.
    fileprivate func place(of uid: ServerUID) -> Int? {
        // Use binary search, because `shares` is sorted by member ID.
        var (low, high) = (0, shares.count)
        while low < high {
            let middle = (low + high) / 2
            if shares[middle].server < uid { low = middle + 1 } else { high = middle }
        }
        return low < shares.count && shares[low].server == uid ? low : nil
    }
}
