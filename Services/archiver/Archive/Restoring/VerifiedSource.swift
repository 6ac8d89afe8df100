import FlotillaStorage
import FlotillaWire
import NIOCore

/// The result of reading and verifying all data that a restore needs from a `RestoreSource`.
struct VerifiedSource {
    let snapshot: (metadata: SnapshotMetadata, state: SnapshotVerifier.State)?
    /// A log rewriter that is positioned directly after the snapshot.
    let rewriter: LogRewriter
    /// The original cluster's members and configured size at the restore point; `nil` if the source contains no
    /// configuration.
    let configuration: ClusterConfiguration?
    let needs: RestoreNeeds

    init(_ source: any RestoreSource) async throws {
        var (fileBytes, entryBytes) = (0, 0)
        func measure(_ content: SnapshotPart.Content, _: inout SnapshotVerifier) {
            if case .file(let bytes, _) = content { fileBytes += bytes.readableBytes }
            if case .entries(let bytes, _) = content { entryBytes += bytes.readableBytes }
        }
        let snapshot = try await source.snapshot == nil ? nil : source.readSnapshot(measure)
        let start = LogRewriter(
            after: snapshot.map { ($0.metadata.index, $0.metadata.term, $0.metadata.time) } ?? (.zero, .zero, 0),
            version: snapshot?.metadata.machineVersion ?? MachineVersion(0), to: source.target)
        var (trial, logBytes) = (start, 0)
        try await source.readLog { stretch in
            logBytes += try trial.rewrite(stretch).readableBytes
            return !trial.isAtEnd
        }
        self.snapshot = snapshot
        rewriter = start
        configuration = source.importedStateBytes == nil ? trial.configuration ?? snapshot?.metadata.configuration : nil
        needs = RestoreNeeds(
            machine: source.machine, version: trial.version,
            size: MemberSize(memoryBytes: source.importedStateBytes ?? fileBytes, diskBytes: fileBytes + entryBytes),
            logBytes: logBytes)
    }
}
