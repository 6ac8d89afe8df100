import FlotillaWire

/// A problem or note that `Doctor` reports about a data directory.
package struct Finding: Sendable, Equatable, CustomStringConvertible {
    /// How serious a finding is.
    package enum Severity: String, Sendable {
        /// No data is lost, and nothing needs to be done.
        case note
        /// Data is corrupted or missing.
        case problem
    }

    /// Identifies the affected member, including its name and its cluster's name if the write-ahead log records them.
    package struct Server: Sendable, Equatable, CustomStringConvertible {
        /// The member's UID.
        package var uid: ServerUID
        /// The member's name; `nil` if unknown.
        package var id: ServerID?
        /// The name of the member's cluster; `nil` if unknown.
        package var cluster: ClusterName?

        /// The UID, and the names if they are known.
        package var description: String {
            guard let id, let cluster else { return "member \(uid)" }
            return "member \(uid) (\(id) of cluster \(cluster))"
        }
    }

    /// How serious the finding is.
    package var severity: Severity
    /// The path of the file, or of the directory in which a file is missing.
    package var file: String
    /// The offset in the file.
    package var offset: UInt64
    /// The number of affected bytes; 0 if unknown.
    package var length: UInt64
    /// The affected member; `nil` if no member is affected or the member is unknown.
    package var server: Server?
    /// The affected entries, if known.
    package var entries: ClosedRange<LogIndex>?
    /// A human-readable description of the finding.
    package var text: String
    /// One human-readable sentence that tells the operator what to do.
    package var advice: String
    /// Whether the file is no longer needed and the node will delete the file at its next startup.
    package var willBeRemoved: Bool { advice == Advice.removed }

    init(
        _ severity: Severity, _ file: String, at offset: UInt64 = 0, length: UInt64 = 0, server: Server? = nil,
        entries: ClosedRange<LogIndex>? = nil, _ text: String, advice: String
    ) {
        self.severity = severity
        self.file = file
        self.offset = offset
        self.length = length
        self.server = server
        self.entries = entries
        self.text = text
        self.advice = advice
    }

    package var description: String {
        var line = "\(severity.rawValue): \(file) at offset \(offset): \(text)"
        if let server { line += "; \(server)" }
        if let entries {
            let isOne = entries.lowerBound == entries.upperBound
            line += isOne ? ", entry \(entries.lowerBound)" : ", entries \(entries.lowerBound) to \(entries.upperBound)"
        }
        return "\(line). \(advice)"
    }
}

/// The statistics of an examination.
package struct DoctorSummary: Sendable, Equatable {
    /// The number of examined files.
    package var files: UInt64 = 0
    /// The total size of the examined files in bytes.
    package var bytes: UInt64 = 0
    /// The number of members in the write-ahead log, excluding deleted members.
    package var servers: UInt64 = 0
    /// The number of verified entries in the write-ahead log and in segments. An entry in both counts twice.
    package var entries: UInt64 = 0
    /// The number of findings with the severity `problem`.
    package var problems: UInt64 = 0
    /// The number of findings with the severity `note`.
    package var notes: UInt64 = 0
}
