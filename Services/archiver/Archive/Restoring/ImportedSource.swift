import EtcdFile
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

/// A restore source that consists of a snapshot of an imported tree, in a temporary file.
struct ImportedSource: RestoreSource {
    let label: String
    let identity: ClusterID
    let machineConfiguration: ByteBuffer
    let importedStateBytes: Int?
    let summary: EtcdImport.Summary
    private let file: PlainFile

    var name: String { label }
    var machine: String { Tree.registryName }
    var snapshot: SnapshotName? { SnapshotName(index: 1, term: 1) }
    var target: RestoreTarget { .snapshot }

    init(_ conversion: EtcdImport) throws {
        let directory = NSTemporaryDirectory()
        file = PlainFile(empty: try UnnamedFile.open(in: directory), name: "a temporary file in \(directory) (TMPDIR)")
        let (tree, summary) = try conversion.run()
        var generator = SystemRandomNumberGenerator()
        (label, identity, self.summary) = (conversion.path, .random(using: &generator), summary)
        (machineConfiguration, importedStateBytes) = (conversion.settings.encoded, tree.estimatedMemoryBytes)
        // The upload replaces this member, but a configuration cannot be empty.
        let member = Member(
            id: ServerID(cluster: try ClusterName("etcd"), node: try NodeName("etcd")), uid: .random(using: &generator),
            nodeID: .random(using: &generator), address: NodeAddress(host: "localhost", port: 2379), role: .voter)
        let metadata = SnapshotMetadata(
            cluster: identity, index: 1, term: 1, time: StagedMember.floor * 1_000, machineVersion: 1, machine: machine,
            configuration: ClusterConfiguration(members: [member]), configurationIndex: .zero)
        var encoder = SnapshotEncoder(metadata, salt: generator.next())
        let state = tree.snapshot()
        do {
            try file.append(encoder.start)
            while let piece = try state?.next() { try file.append(encoder.block(.state(piece))) }
            try file.append(encoder.end())
        } catch let error as EtcdFileError { throw ArchiveError(.file, "nothing was imported: \(error)") }
    }

    func readSnapshot(
        _ body: (SnapshotPart.Content, inout SnapshotVerifier) async throws -> Void
    ) async throws -> (metadata: SnapshotMetadata, state: SnapshotVerifier.State) {
        let length = UInt64(file.byteCount)
        var check = SnapshotVerifier(length: length, label: label, keepsPieces: true)
        for offset in stride(from: 0, to: file.byteCount, by: Zlib.pieceBytes) {
            let bytes = try file.read(at: offset, count: min(Zlib.pieceBytes, file.byteCount - offset))
            try check.verify(file: bytes)
            try await body(.file(bytes: bytes, length: length), &check)
            _ = check.drainPieces()
        }
        return (try check.finish(), check.state)
    }

    func readLog(_ body: (ByteBuffer) async throws -> Bool) {}
}
