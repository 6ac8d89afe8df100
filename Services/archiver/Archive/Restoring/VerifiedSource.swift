import FlotillaStorage
import FlotillaWire

/// A source of which every byte that a restore needs has been read and checked.
struct VerifiedSource {
    let snapshot: (metadata: SnapshotMetadata, state: SnapshotVerifier.State)?
    /// Stands at the end of the snapshot.
    let rewriter: LogRewriter
    /// The old cluster's members and size at the target; `nil` if the source does not tell.
    let configuration: ClusterConfiguration?

    init(_ source: any RestoreSource) async throws {
        let snapshot = try await source.snapshot == nil ? nil : source.readSnapshot { _, _ in }
        let start = LogRewriter(
            after: snapshot.map { ($0.metadata.index, $0.metadata.term, $0.metadata.time) } ?? (.zero, .zero, 0),
            version: snapshot?.metadata.machineVersion ?? MachineVersion(0), to: source.target)
        var trial = start
        try await source.readLog { stretch in
            _ = try trial.rewrite(stretch)
            return !trial.isAtEnd
        }
        self.snapshot = snapshot
        rewriter = start
        configuration = trial.configuration ?? snapshot?.metadata.configuration
    }
}
