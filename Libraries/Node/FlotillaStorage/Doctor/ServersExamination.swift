import FlotillaWire

/// Examines the directories of all members.
struct ServersExamination {
    private let directory: String
    private let files: AsyncFiles
    private var servers: [ServerExamination] = []

    /// - Parameter dataDirectory: the node's data directory.
    init(of dataDirectory: String, files: AsyncFiles) {
        directory = ServersDirectory(of: dataDirectory, files: files).path
        self.files = files
    }

    /// The state that each member's segments and snapshots contain, on top of which the write-ahead log is replayed.
    var bases: [ServerUID: RecoveredBase] {
        [ServerUID: RecoveredBase](uniqueKeysWithValues: servers.map { ($0.uid, $0.found.base) })
    }

    /// Reads the headers and indexes of all members' files.
    mutating func load(_ log: inout FindingLog) async {
        do throws(FileSystemError) {
            for name in try await files.list(directory) {
                guard let uid = ServerUID(name), uid.description == name else {
                    log.note("\(directory)/\(name)", "not created by a node", advice: Advice.unknown)
                    continue
                }
                await load(uid, &log)
            }
        } catch {
            guard !error.isNotFound else { return }
            log.problem(directory, "the directory can't be read: \(error)", advice: Advice.fileSystem)
        }
    }

    private mutating func load(_ uid: ServerUID, _ log: inout FindingLog) async {
        let path = SegmentFormat.directory(of: uid, in: directory)
        do throws(FileSystemError) {
            var server = ServerExamination(uid: uid, path: path, names: try await files.list(path), files: files)
            await server.load()
            servers.append(server)
        } catch {
            log.problem(path, server: uid, "the directory can't be read: \(error)", advice: Advice.fileSystem)
        }
    }

    /// Verifies every byte of all members' files, and compares the files with the write-ahead log.
    func run(with wal: WALExamination, _ log: inout FindingLog) async {
        for server in servers {
            let known = wal.servers.first { $0.creation.uid == server.uid }
            if known == nil { reportUnknownServer(server, wal, &log) }
            await server.run(as: known, with: wal, &log)
        }
        let there = Set(servers.map(\.uid))
        for server in wal.servers where !there.contains(server.creation.uid) {
            let path = SegmentFormat.directory(of: server.creation.uid, in: directory)
            server.reportMissingData(in: path, with: wal, &log)
        }
    }

    private func reportUnknownServer(_ server: ServerExamination, _ wal: WALExamination, _ log: inout FindingLog) {
        if wal.isDeleted(server.uid) {
            log.note(
                server.path, server: server.uid, "the directory is left over from a member that was deleted",
                advice: "Nothing needs to be done.")
        } else if wal.isWhole {
            log.problem(
                server.path, server: server.uid, "the write-ahead log has no record of this member",
                advice: "Move the directory back to its own node, or restore the matching write-ahead log.")
        } else {
            log.note(
                server.path, server: server.uid,
                "the write-ahead log has no record of this member, possibly because that log is corrupted",
                advice: "Fix the write-ahead log first.")
        }
    }
}
