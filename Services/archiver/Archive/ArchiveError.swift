import Foundation

/// An error from reading, writing or restoring an archive.
package struct ArchiveError: Error, Equatable, CustomStringConvertible {
    /// The category of an archive error.
    package enum Code: Sendable {
        /// The requested archive, snapshot or log entries do not exist.
        case notFound
        /// Data is corrupted: it fails a checksum or a consistency check.
        case corrupted
        /// The file is not an archive, or was written by a newer release.
        case notAnArchive
        /// The request is invalid or ambiguous.
        case invalid
        /// A node of the cluster has sent inconsistent data.
        case badSource
        /// The restored state, or the cluster's Raft log, does not match the archived data.
        case different
        /// The disk that holds the archive is full.
        case full
        /// A file can't be read or written.
        case file
    }

    /// The category of the error.
    package let code: Code
    /// A message that says what failed and which file, snapshot or entry is affected.
    package let description: String

    /// Creates an error.
    package init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }

    /// Creates an error from the `errno` of a failed system call. `what` describes the operation that failed.
    init(errno number: Int32, _ what: String) {
        self.init(number == ENOSPC || number == EDQUOT ? .full : .file, "\(what): \(String(cString: strerror(number)))")
    }
}
