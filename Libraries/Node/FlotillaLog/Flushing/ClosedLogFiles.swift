import DequeModule
import FlotillaStorage
import FlotillaWire

/// The full files of the write-ahead log that some server still needs, oldest first.
struct ClosedLogFiles {
    /// Invariant: the sequence numbers increase.
    private(set) var files: Deque<WALFileContents> = []
    /// The number of the last closed file, which may have been released.
    private var lastSequence: UInt64?
    /// The file that all servers were last told to leave, since too many were waiting.
    private var fileToEmpty: UInt64?
    /// The lost servers whose last entries are being written into segments. The files with these entries stay.
    private var held: Set<ServerUID> = []
    /// The flushes of held servers that found the disk full. Invariant: each of the servers is in `held`.
    private var failedFlushes: [(server: ServerUID, order: FlushOrder)] = []

    /// How many servers have written into the last file that was closed.
    private(set) var writers = 0

    var count: Int { files.count }
    /// Whether all servers were told to leave the oldest file.
    var isEmptyingOldest: Bool { files.first?.sequence == fileToEmpty }

    /// The entries of a server in each file that has some, oldest first.
    func shares(of server: ServerUID) -> [(share: WALFileContents.Share, file: UInt64)] {
        files.compactMap { file in file.share(of: server).map { ($0, file.sequence) } }
    }

    /// - Throws: `corrupt` if the file does not follow the previous file. The numbers come from the disk.
    mutating func append(_ file: WALFileContents) throws(StorageError) {
        if let lastSequence, file.sequence <= lastSequence {
            throw StorageError(.corrupt, "write-ahead log file \(file.sequence) was closed after file \(lastSequence)")
        }
        lastSequence = file.sequence
        files.append(file)
        writers = file.shares.count
    }

    mutating func beginEmptyingOldest() { fileToEmpty = files.first?.sequence }

    /// Keeps no file for entries that were truncated. The replacing entries may be waiting for the release of that file.
    mutating func truncate(_ server: ServerUID, from index: LogIndex) {
        for file in files.indices {
            guard let place = files[file].place(of: server) else { continue }
            files[file].shares[place].last = min(files[file].shares[place].last, index.previous)
        }
    }

    /// Removes the oldest files that no server needs.
    ///
    /// - Returns: the number of the oldest file that is needed; `nil` if none was removed.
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
    /// The share of a server, if it has entries in the file.
    func share(of uid: ServerUID) -> Share? { place(of: uid).map { shares[$0] } }

    /// The position of a server's share in `shares`, if it has one.
    fileprivate func place(of uid: ServerUID) -> Int? {
        // The shares are sorted by server.
        var (low, high) = (0, shares.count)
        while low < high {
            let middle = (low + high) / 2
            if shares[middle].server < uid { low = middle + 1 } else { high = middle }
        }
        return low < shares.count && shares[low].server == uid ? low : nil
    }
}
