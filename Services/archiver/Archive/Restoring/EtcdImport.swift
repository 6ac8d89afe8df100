import EtcdFile
import FlotillaMachines
import FlotillaText
import FlotillaWire
import NIOCore

/// Converts a snapshot of etcd into a tree in memory.
struct EtcdImport {
    struct Summary {
        /// The revision of etcd. The tree begins one revision later, so that a watch from etcd's last revision fails as
        /// compacted instead of missing that revision's events.
        var revision: Int64
        var keys = 0
        var leases = 0
    }

    let path: String
    var prefix: String?
    var settings = Tree.Settings()
    var checksHash = true
    var ignoresAuthentication = false
    let report: (String) -> Void

    /// - Throws: `ArchiveError`, which names the file and the cause.
    func run() throws -> (tree: Tree, summary: Summary) {
        var nextReport = ContinuousClock.now + .seconds(2)
        func progress(_ text: String) {
            guard nextReport <= .now else { return }
            report(text)
            nextReport = .now + .seconds(2)
        }
        report("reading \(path)")
        do {
            let file = try EtcdSnapshotReader(PlainFile(reading: path), checksHash: checksHash) {
                progress("\($0) records are verified")
            }
            guard !file.hasAuthentication || ignoresAuthentication else {
                throw refusal(
                    "authentication is enabled, but users and roles are not imported, so the keys would lose their "
                        + "protection. Set up client certificates for the gateway, and add --without-auth")
            }
            if !file.hasHash {
                report(
                    "warning: if etcd was killed or its host failed, its last writes are only in its write-ahead log, and are "
                        + "not imported. In that case, start etcd once, stop it with SIGTERM, and import again with --replace"
                )
            }
            return try convert(file, progress)
        } catch let error as EtcdFileError {
            throw ArchiveError(
                error.errorNumber == nil ? .corrupted : .file, "nothing was imported from \(path): \(error)")
        }
    }

    private func convert(_ file: EtcdSnapshotReader, _ progress: (String) -> Void) throws -> (Tree, Summary) {
        var tree = Tree(importingAt: file.revision + 1, settings: settings)
        var summary = Summary(revision: file.revision)
        let seconds = Dictionary(file.leases.map { ($0.id, $0.seconds) }, uniquingKeysWith: max)
        var (usedLeases, orphans) = (Set<Int64>(), 0)
        let start = Array((prefix ?? "").utf8)
        try file.visitKeys { record in
            let key = [UInt8](record.key.readableBytesView)
            guard start.isEmpty || key.starts(with: start) else { return }
            let lease = record.lease != 0 && seconds[record.lease] != nil ? Tree.Lease(id: record.lease) : nil
            if let lease { usedLeases.insert(lease.id) } else if record.lease != 0 { orphans += 1 }
            do throws(Tree.Refusal) {
                try tree.importKey(
                    Tree.Key(key), record.value, version: record.version, createRevision: record.createRevision,
                    revision: record.revision, lease: lease)
            } catch {
                throw refusal(
                    error, of: "the key '\(VisibleText.line(String(decoding: key.prefix(200), as: UTF8.self)))'")
            }
            summary.keys += 1
            if summary.keys.isMultiple(of: 4_096) { progress("\(summary.keys) of \(file.keyCount) keys are converted") }
        }
        for lease in file.leases where prefix == nil || usedLeases.contains(lease.id) {
            do { try tree.importLease(Tree.Lease(id: lease.id), seconds: lease.seconds) } catch {
                throw refusal(error, of: "lease \(lease.id)")
            }
            summary.leases += 1
        }
        if let prefix {
            guard summary.keys > 0 else { throw refusal("none of its \(file.keyCount) keys begins with '\(prefix)'") }
            report("\(file.keyCount - summary.keys) keys without the prefix are left out")
        }
        if orphans > 0 { report("warning: \(orphans) keys refer to leases that the file lacks, and will never expire") }
        return (tree, summary)
    }

    private func refusal(_ reason: String) -> ArchiveError {
        ArchiveError(.invalid, "nothing was imported from \(path): \(reason)")
    }

    private func refusal(_ error: Tree.Refusal, of subject: String) -> ArchiveError {
        guard error.reason == .full else { return refusal("\(subject) is too large: \(error.message)") }
        return refusal("its data exceeds max-bytes (\(settings.maxBytes)). Raise the limit with --set max-bytes=NUMBER")
    }
}
