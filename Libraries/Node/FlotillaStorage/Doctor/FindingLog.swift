import FlotillaWire

/// Reports and counts findings.
struct FindingLog {
    private let report: @Sendable (Finding) -> Void
    private(set) var summary = DoctorSummary()
    /// The names of the members in the write-ahead log.
    private var names: [ServerUID: Finding.Server] = [:]

    init(_ report: @escaping @Sendable (Finding) -> Void) { self.report = report }

    /// Stores the names of all members in the write-ahead log, so that later findings can include the names.
    mutating func name(_ servers: [ServerCreation]) {
        for creation in servers {
            names[creation.uid] = Finding.Server(uid: creation.uid, id: creation.id, cluster: creation.clusterName)
        }
        summary.servers = UInt64(servers.count)
    }

    /// Counts an examined file.
    mutating func count(bytes: UInt64) {
        summary.files += 1
        summary.bytes += bytes
    }

    /// Counts verified entries.
    mutating func count(entries: UInt64) { summary.entries += entries }

    mutating func add(_ finding: Finding) {
        switch finding.severity {
        case .note: summary.notes += 1
        case .problem: summary.problems += 1
        }
        report(finding)
    }

    /// Reports a finding that involves no data loss.
    mutating func note(
        _ file: String, at offset: UInt64 = 0, length: UInt64 = 0, server: ServerUID? = nil, _ text: String,
        advice: String
    ) {
        add(Finding(.note, file, at: offset, length: length, server: server.map(named), text, advice: advice))
    }

    mutating func problem(
        _ file: String, at offset: UInt64 = 0, server: ServerUID? = nil, entries: ClosedRange<LogIndex>? = nil,
        _ text: String, advice: String
    ) {
        add(Finding(.problem, file, at: offset, server: server.map(named), entries: entries, text, advice: advice))
    }

    /// Reports corruption as a note if no data is lost, and otherwise as a problem.
    ///
    /// - Parameter remark: text to append to the finding's description.
    mutating func add(_ corruption: Corruption, advice: String, remark: String? = nil) {
        add(
            Finding(
                corruption.isHarmless ? .note : .problem, corruption.file, at: corruption.offset,
                length: corruption.length,
                server: corruption.server.map(named), entries: corruption.entries,
                corruption.kind.explanation + (remark.map { ", \($0)" } ?? ""),
                advice: corruption.isHarmless ? Advice.harmless : advice))
    }

    /// Reports why a file can't be read.
    ///
    /// - Parameter offset: the file offset of the node ID or the format version, which is reported if the error
    ///   concerns that field.
    mutating func add(
        _ error: StorageError, file: String, at offset: UInt64 = 0, server: ServerUID? = nil, advice: String
    ) {
        guard error.corruptions.isEmpty else {
            for corruption in error.corruptions { add(corruption, advice: advice) }
            return
        }
        let needed =
            switch error.code {
            case .fileSystem: Advice.fileSystem
            case .version: Advice.version
            case .wrongNode: Advice.otherNode
            default: advice
            }
        problem(file, at: error.code == .fileSystem ? 0 : offset, server: server, error.message, advice: needed)
    }

    private func named(_ uid: ServerUID) -> Finding.Server { names[uid] ?? Finding.Server(uid: uid) }
}
