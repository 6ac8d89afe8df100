import FlotillaWire
import NIOCore

/// An open data directory. Opening locks the directory, checks that it belongs to this node, and increments the node's
/// incarnation (its startup count).
///
/// The directory contains the lock file `LOCK`, the identity file `node`, and the write-ahead log in `wal/`, unless the
/// log has a separate directory. The log's directory contains the identity file `owner`, which is used to detect a log
/// that belongs to another node or is outdated.
package struct DataDirectory: Sendable {
    /// The directory's path.
    package let path: String
    /// The path of the write-ahead log's directory.
    package let walPath: String
    /// The node's ID, which was chosen when the directory was created.
    package let nodeID: NodeID
    /// The node's name.
    package let name: NodeName
    /// The number of times that the node has started on this directory, including this startup. The number is already
    /// durable.
    package let incarnation: Incarnation
    /// The random numbers that identify this startup and the previous startup. `previous` is 0 at the first startup.
    package let start: (number: UInt64, previous: UInt64)
    private let lock: OpenFile

    /// Opens a data directory, or creates it if it does not exist.
    ///
    /// - Parameters:
    ///   - walPath: the directory of the write-ahead log; `nil` for `wal` in `path`.
    ///   - newNodeID: the ID for the node if the directory is new. Pass a new random ID at each startup, because its
    ///     lower 64 bits become the random number that identifies the startup.
    /// - Throws: `locked` if another process uses the directory; `wrongNode` if the directory belongs to a node with
    ///   another name, if the log's directory belongs to another node, or if one of the two directories is outdated;
    ///   `version` or `corrupt` for an identity file that can't be read.
    package static func open(
        path: String, walPath: String? = nil, name: NodeName, newNodeID: NodeID, files: AsyncFiles
    ) async throws(StorageError) -> DataDirectory {
        precondition(newNodeID != .none, "a node without an identity")
        let opening = Opening(path: path, walPath: walPath ?? "\(path)/wal", name: name, files: files)
        try await opening.makeDirectory()
        let lock = try await opening.acquireLock()
        do throws(StorageError) {
            let (identity, previous) = try await opening.identity(newNodeID: newNodeID)
            return DataDirectory(
                path: path, walPath: opening.walPath, nodeID: identity.nodeID, name: name,
                incarnation: identity.incarnation, start: (identity.start, previous), lock: lock)
        } catch {
            // Close the file to release the lock. Ignore an error from closing, so that the original error is thrown.
            _ = try? await files.perform(.close(lock))
            throw error
        }
    }

    /// Invalidates the copies of either directory that were made while the node ran. Call this method after the node's
    /// last write.
    package func recordShutdown(_ files: AsyncFiles) async throws(StorageError) {
        var identity = try await NodeIdentity.read(.data, in: path, files: files)
        try await identity?.pair(path, withLog: walPath, random: start.number, files: files)
    }

    /// Releases the lock. The directory must not be used after that.
    package func close(_ files: AsyncFiles) async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in _ = try await files.perform(.close(lock)) }
    }
}

/// The steps of opening a data directory.
private struct Opening {
    static let identityName = NodeIdentity.Place.data.fileName
    static let ownerName = NodeIdentity.Place.writeAheadLog.fileName

    let path: String
    let walPath: String
    let name: NodeName
    let files: AsyncFiles

    /// Creates the data directory durably. Does nothing if the identity file exists, because that file is written only
    /// after the directory's name is durable.
    func makeDirectory() async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in
            guard try await files.size("\(path)/\(Self.identityName)") == nil else { return }
            try await files.durablyMakeDirectory(path)
        }
    }

    func acquireLock() async throws(StorageError) -> OpenFile {
        let lockPath = "\(path)/LOCK"
        let file = try await asStorageError { () async throws(FileSystemError) in
            try await files.open(lockPath, [.write, .create])
        }
        do throws(FileSystemError) {
            try await files.perform(.lock(file))
            return file
        } catch {
            // Ignore an error from closing the file, so that the locking error is thrown.
            _ = try? await files.perform(.close(file))
            guard error.isLocked else { throw StorageError(error) }
            throw StorageError(
                .locked, "the data directory \(path) is in use by another process, which holds \(lockPath)")
        }
    }

    /// Reads or creates the node's identity, increments its incarnation, and saves the identity file.
    ///
    /// - Returns: the identity, and the random number that identified the previous startup.
    func identity(newNodeID: NodeID) async throws(StorageError) -> (NodeIdentity, previousStart: UInt64) {
        var identity: NodeIdentity
        if let found = try await NodeIdentity.read(.data, in: path, files: files) {
            identity = found
            guard identity.name == name else {
                throw StorageError(
                    .wrongNode, "the data directory \(path) belongs to node \(identity.name), not to \(name)")
            }
            try await checkOwner(identity)
        } else {
            identity = NodeIdentity(nodeID: newNodeID, incarnation: Incarnation(0), name: name)
            identity.level = .ofNewDirectories
            try await makeLogDirectory(identity)
        }
        guard identity.incarnation.rawValue < UInt64.max else {
            throw StorageError(.corrupt, "\(path)/\(Self.identityName) contains an invalid start count")
        }
        let previous = identity.start
        identity.incarnation.rawValue += 1
        identity.start = newNodeID.low
        try await identity.pair(path, withLog: walPath, random: newNodeID.low, files: files)
        return (identity, previous)
    }

    private func checkOwner(_ identity: NodeIdentity) async throws(StorageError) {
        guard let owner = try await NodeIdentity.read(.writeAheadLog, in: walPath, files: files) else {
            throw StorageError(
                .wrongNode,
                "\(walPath) is not the write-ahead log of the node in \(path): it has no file '\(Self.ownerName)'")
        }
        guard owner.nodeID == identity.nodeID else {
            throw StorageError(
                .wrongNode,
                "the write-ahead log in \(walPath) belongs to node \(owner.nodeID), the data directory \(path) to "
                    + "\(identity.nodeID)")
        }
        guard let mismatch = identity.mismatch(with: owner) else { return }
        throw StorageError(
            .wrongNode,
            """
            \(walPath) does not match the data directory \(path): \(mismatch), so acknowledged writes could be lost. \
            Set data-dir and wal-data-dir to the directories that the node used last
            """)
    }

    /// Creates the write-ahead log's directory for a new node. Throws `wrongNode` if the directory already contains log
    /// files, which must belong to another node.
    private func makeLogDirectory(_ identity: NodeIdentity) async throws(StorageError) {
        try await asStorageError { () async throws(FileSystemError) in
            try await files.durablyMakeDirectory(walPath)
        }
        let names = try await asStorageError { () async throws(FileSystemError) in try await files.list(walPath) }
        guard !names.contains(where: { WALFormat.sequence(ofFile: $0) != nil }) else {
            throw StorageError(
                .wrongNode,
                "\(walPath) holds a write-ahead log, but the data directory \(path) has no identity file "
                    + "'\(Self.identityName)'")
        }
        try await identity.write(.writeAheadLog, in: walPath, files: files)
    }
}
