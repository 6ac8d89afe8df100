import FlotillaWire

/// Examines the data directory and the write-ahead log's directory: the lock file, the identity files, and all other
/// files that belong to neither the write-ahead log nor a member.
struct NodeDirectory {
    static let lockName = "LOCK"
    static let logName = "wal"
    static let serversName = "servers"

    let path: String
    let walPath: String
    /// The names of the files and directories in the data directory.
    let names: [String]
    let files: AsyncFiles

    /// The result of reading an identity file.
    private enum Identity {
        case right(NodeIdentity)
        case missing
        case unknown
    }

    /// Whether the directory contains anything that a node creates.
    var isOfANode: Bool { names.contains(where: Self.isKnown) }

    private var approvals: SettingsFile<[Approval]> { SettingsFile(.approvals, in: path, files: files) }
    private var roster: SettingsFile<Roster> { SettingsFile(.roster, in: path, files: files) }
    private var treeNames: SettingsFile<UsedTreeNames> { SettingsFile(.treeNames, in: path, files: files) }
    private var distrusted: SettingsFile<[ServerUID: Distrust]> { SettingsFile(.distrusted, in: path, files: files) }
    private var restores: SettingsFile<[ServerUID: RestoreDecision]> { SettingsFile(.restores, in: path, files: files) }

    /// Returns whether a node creates a file or directory with this name in its data directory.
    static func isKnown(_ name: String) -> Bool {
        [
            lockName, NodeIdentity.Place.data.fileName, logName, serversName, ApplyMark.fileName,
            DiscardedFiles.directoryName, SettingsFile.Format.approvals.name, SettingsFile.Format.roster.name,
            SettingsFile.Format.treeNames.name, SettingsFile.Format.distrusted.name, SettingsFile.Format.restores.name,
        ].contains(name)
    }

    /// Returns whether a node creates a file with this name in the directory of its write-ahead log.
    static func isOfLog(_ name: String) -> Bool {
        WALFormat.sequence(ofFile: name) != nil
            || [HighestFile.name, NodeIdentity.Place.writeAheadLog.fileName].contains(name)
    }

    /// Locks the directory if it has a lock file, so that no node can start on the directory during the examination.
    ///
    /// - Returns: the lock file, which the caller must close after the examination.
    /// - Throws: `locked` if another process holds the lock.
    func lock(_ log: inout FindingLog) async throws(StorageError) -> OpenFile? {
        guard names.contains(Self.lockName) else { return nil }
        let lockPath = "\(path)/\(Self.lockName)"
        do throws(FileSystemError) {
            log.count(bytes: try await files.size(lockPath) ?? 0)
            let file = try await files.open(lockPath)
            do throws(FileSystemError) {
                try await files.perform(.lock(file))
                return file
            } catch {
                // Ignore an error from closing the file, so that the locking error is reported.
                _ = try? await files.perform(.close(file))
                throw error
            }
        } catch {
            guard !error.isLocked else {
                throw StorageError(
                    .locked, "the data directory \(path) is in use by another process, which holds \(lockPath)")
            }
            log.note(
                lockPath, "can't determine whether a node is using the directory: \(error)",
                advice: "Make sure that the node is stopped.")
            return nil
        }
    }

    /// Returns the file names in the write-ahead log's directory, or `nil` if the directory can't be read.
    func walNames(_ log: inout FindingLog) async -> [String]? {
        do throws(FileSystemError) { return try await files.list(walPath) } catch {
            // A missing directory is not a problem if the node's first startup was interrupted before creating it.
            if error.isNotFound, isUnfinished([]) { return [] }
            let advice =
                error.isNotFound
                ? "If the write-ahead log has its own directory, pass --wal-dir; if not, restore an intact copy."
                : Advice.fileSystem
            log.problem(walPath, "the directory of the write-ahead log can't be read: \(error)", advice: advice)
            return nil
        }
    }

    /// Examines the identity files, and all files that no other examination covers.
    ///
    /// - Returns: the ID of the node that owns the files; `none` if no file contains the ID.
    func identity(walNames: [String]?, _ log: inout FindingLog) async -> NodeID {
        reportOtherFiles(&log)
        await report(approvals, of: "the approved state machine versions", &log)
        await report(roster, of: "the roster of the fleet", &log)
        await report(treeNames, of: "the names that trees have used", &log)
        await report(distrusted, of: "the members that have diverged", &log)
        await report(restores, of: "the unfinished restores and frozen copies", advice: Advice.restoresFile, &log)
        let own = await read(.data, in: path, &log)
        let owner = walNames == nil ? .unknown : await read(.writeAheadLog, in: walPath, &log)
        switch (own, owner) {
        case (.missing, _): reportMissingIdentity(walNames ?? [], &log)
        case (_, .missing):
            log.problem(
                path(of: .writeAheadLog),
                "the node ID file of the write-ahead log is missing", advice: Advice.identity)
        case (.right(let own), .right(let owner)) where own.nodeID != owner.nodeID:
            log.problem(
                path(of: .writeAheadLog), at: 16,
                "the write-ahead log belongs to node \(owner.nodeID), the data directory to \(own.nodeID)",
                advice: Advice.otherNode)
        case (.right(let own), .right(let owner)):
            if let mismatch = own.mismatch(with: owner) {
                log.problem(path(of: .writeAheadLog), mismatch, advice: Advice.outdatedCopy)
            }
        default: break
        }
        if case .right(let identity) = own { return identity.nodeID }
        if case .right(let identity) = owner { return identity.nodeID }
        return await nodeID(ofFiles: walNames ?? []) ?? .none
    }

    private func path(of place: NodeIdentity.Place) -> String {
        "\(place == .data ? path : walPath)/\(place.fileName)"
    }

    private func read(
        _ place: NodeIdentity.Place, in directory: String, _ log: inout FindingLog
    ) async -> Identity {
        do throws(StorageError) {
            let path = path(of: place)
            if let size = try? await files.size(path) { log.count(bytes: size) }
            return try await NodeIdentity.read(place, in: directory, files: files).map { .right($0) } ?? .missing
        } catch {
            log.add(error, file: path(of: place), at: 8, advice: Advice.identity)
            return .unknown
        }
    }

    private func reportMissingIdentity(_ walNames: [String], _ log: inout FindingLog) {
        guard !isUnfinished(walNames) else {
            log.note(
                path(of: .data), "the directory has no node ID yet: the node's first start was interrupted",
                advice: "Nothing needs to be done: the next start repeats it.")
            return
        }
        log.problem(
            path(of: .data), "the node ID file of the data directory is missing", advice: Advice.identity)
    }

    /// Returns whether the node's first startup was interrupted: there is no identity file, no `servers` directory and
    /// no write-ahead log file.
    private func isUnfinished(_ walNames: [String]) -> Bool {
        !names.contains(NodeIdentity.Place.data.fileName) && !names.contains(Self.serversName)
            && !walNames.contains { WALFormat.sequence(ofFile: $0) != nil }
    }

    private func reportOtherFiles(_ log: inout FindingLog) {
        for name in names where !Self.isKnown(name) {
            let isTemporary = [
                NodeIdentity.Place.data.fileName + ".tmp", approvals.format.unfinishedName,
                roster.format.unfinishedName, treeNames.format.unfinishedName, distrusted.format.unfinishedName,
                restores.format.unfinishedName,
            ].contains(name)
            log.note(
                "\(path)/\(name)", isTemporary ? "a file that was never finished" : "not created by a node",
                advice: isTemporary ? Advice.removed : Advice.unknown)
        }
    }

    /// Checks a settings file. Corruption is reported only as a note, because the node starts without the file.
    private func report<Contents>(
        _ file: SettingsFile<Contents>, of what: String, advice: String = Advice.settingsFile, _ log: inout FindingLog
    ) async {
        guard names.contains(file.format.name) else { return }
        // Ignore an error here, because reading the file below reports the cause.
        if let size = try? await files.size(file.path) { log.count(bytes: size) }
        do throws(StorageError) {
            guard try await file.read().corruption != nil else { return }
            log.note(file.path, "\(what) can't be read", advice: advice)
        } catch {
            log.add(error, file: file.path, at: 8, advice: advice)
        }
    }

    /// Returns the node ID from the first readable header of a write-ahead log file, or `nil` if no header is readable.
    private func nodeID(ofFiles walNames: [String]) async -> NodeID? {
        let memory = AlignedMemory(capacity: WALFormat.blockBytes)
        for name in walNames where WALFormat.sequence(ofFile: name) != nil {
            let count = try? await files.with("\(walPath)/\(name)") { (file) async throws(FileSystemError) in
                try await files.read(file, at: 0, count: WALFormat.blockBytes, into: memory)
            }
            let bytes = UnsafeRawBufferPointer(rebasing: memory.bytes[..<(count ?? 0)])
            let header = WALFileHeader(from: bytes, at: 0) ?? WALFileHeader(from: bytes, at: WALFileHeader.copyOffset)
            if let header { return header.nodeID }
        }
        return nil
    }
}
