/// How much of the disk a recovery has read.
package enum RecoveryProgress: Sendable, Equatable {
    /// The number of members whose files have been loaded.
    case servers(Int, of: Int)
    /// The number of files of the write-ahead log that have been read.
    case logFiles(Int, of: Int)
}

extension RecoveryProgress: CustomStringConvertible {
    package var description: String {
        switch self {
        case .servers(let done, let all): "the files of \(done) of \(all) servers looked at"
        case .logFiles(let done, let all): "\(done) of \(all) files of the write-ahead log read"
        }
    }
}
