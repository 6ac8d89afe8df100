import Foundation

/// Remembers the device and inode numbers of an open archive's files, to detect that a file has been deleted or
/// replaced.
///
/// SQLite keeps writing to such a file, and the data is lost when the process exits.
struct OpenFiles: Sendable {
    private struct Identity: Equatable {
        var device: Int?
        var inode: UInt64?

        init?(_ path: String) {
            let target = URL(filePath: path).resolvingSymlinksInPath().path(percentEncoded: false)
            guard let file = try? FileManager.default.attributesOfItem(atPath: target) else { return nil }
            device = (file[.systemNumber] as? NSNumber)?.intValue
            inode = (file[.systemFileNumber] as? NSNumber)?.uint64Value
        }
    }

    private let files: [(path: String, identity: Identity)]

    /// Notes the files of a database that has just been opened.
    init(of database: String) {
        files = [database, database + "-wal", database + "-shm"].compactMap { path in Identity(path).map { (path, $0) }
        }
    }

    /// Checks that each path still refers to the file that was opened.
    ///
    /// - Throws: `ArchiveError` with `notFound`.
    func check() throws(ArchiveError) {
        for (path, identity) in files where Identity(path) != identity {
            throw ArchiveError(
                .notFound,
                "\(path) was removed or replaced while it was open. Nothing is archived until it is back, or the archiver "
                    + "is started again")
        }
    }
}
