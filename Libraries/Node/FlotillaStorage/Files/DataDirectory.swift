import FlotillaWire
import NIOCore

/// A node's data directory, locked and checked to belong to the node, with an incarnation that is higher than at the
/// last start.
///
/// It contains the lock file `LOCK`, the identity file `node`, and the write-ahead log in `wal/`, unless that has a
/// directory of its own. The directory of the log contains an identity file `owner`, which reveals a wrong directory.
public struct DataDirectory: Sendable {
    /// The directory's path.
    public let path: String
    /// The path of the write-ahead log's directory.
    public let walPath: String
    /// The node's ID, which was chosen when the directory was created.
    public let nodeID: NodeID
    /// The node's name.
    public let name: NodeName
    /// The number of starts on this directory, including this one. It is durable.
    public let incarnation: Incarnation
    /// The random numbers of this start and the previous one; `previous` is 0 if there was none.
    public let start: (number: UInt64, previous: UInt64)
    private let lock: OpenFile

    /// Opens a data directory, or creates it if it does not exist.
    ///
    /// - Parameters:
    ///   - walPath: the directory of the write-ahead log; `nil` for `wal` in `path`.
    ///   - newNodeID: the ID for the node if the directory is new. Pass a new random one for each start: its lower half
    ///     becomes the random number of the start.
    /// - Throws: `locked` if another process uses the directory; `wrongNode` if it belongs to a node of another name,
    ///   or the directory of the log to another node; `version` and `corrupt` for an identity file that can't be read.
    public static func open(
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
            // Report the first error. Closing releases the lock.
            _ = try? await files.perform(.close(lock))
            throw error
        }
    }

    /// Releases the lock. The directory must not be used after that.
    public func close(_ files: AsyncFiles) async throws(StorageError) {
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

    /// Creates the directory unless it has an identity file. It gets that only when its own name is durable.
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
            // Report the failed lock.
            _ = try? await files.perform(.close(file))
            guard error.isLocked else { throw StorageError(error) }
            throw StorageError(
                .locked, "the data directory \(path) is in use by another process, which holds \(lockPath)")
        }
    }

    /// Reads or creates the identity, and saves it with the next incarnation.
    ///
    /// - Returns: the identity, and the random number of the previous start.
    func identity(newNodeID: NodeID) async throws(StorageError) -> (NodeIdentity, previousStart: UInt64) {
        var identity: NodeIdentity
        if let found = try await NodeIdentity.read(.data, in: path, files: files) {
            identity = found
            guard identity.name == name else {
                throw StorageError(
                    .wrongNode, "the data directory \(path) belongs to node \(identity.name), not to \(name)")
            }
            try await checkOwner(identity.nodeID)
        } else {
            identity = NodeIdentity(nodeID: newNodeID, incarnation: Incarnation(0), name: name)
            try await makeLogDirectory(identity)
        }
        guard identity.incarnation.rawValue < UInt64.max else {
            throw StorageError(.corrupt, "\(path)/\(Self.identityName) contains an invalid start count")
        }
        let previous = identity.start
        identity.incarnation.rawValue += 1
        identity.start = newNodeID.low
        try await identity.write(.data, in: path, files: files)
        return (identity, previous)
    }

    private func checkOwner(_ nodeID: NodeID) async throws(StorageError) {
        guard let owner = try await NodeIdentity.read(.writeAheadLog, in: walPath, files: files) else {
            throw StorageError(
                .wrongNode,
                "\(walPath) is not the write-ahead log of the node in \(path): it has no file '\(Self.ownerName)'")
        }
        guard owner.nodeID == nodeID else {
            throw StorageError(
                .wrongNode,
                "the write-ahead log in \(walPath) belongs to node \(owner.nodeID), the data directory \(path) to "
                    + "\(nodeID)")
        }
    }

    /// Creates the directory for a new node's log. If it already contains a log, that belongs to another node.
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
