import FlotillaClient
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore

extension ArchivedSnapshot {
    /// Whether this is an *origin*, which stands for the initial state of a cluster that cannot write snapshots. An origin
    /// has no state, and contains the first log entry. That entry is never a command, so no real snapshot needs it.
    var isOrigin: Bool { logIndex == 1 && entryCount == 1 }
}

extension SnapshotPull {
    /// Creates an origin, after which the log can be archived. Returns `nil` if the member has a snapshot or no first entry.
    func origin() async throws -> (ArchivedSnapshot, ChunkSpool)? {
        let began = ContinuousClock.now
        let chunk = try await client.readSnapshot(nil, at: .file(offset: 0), of: server)
        guard case .gone = chunk.content, let status = try await client.status(of: server, timeout: .seconds(10)),
            let id = status.membership?.cluster
        else { return nil }
        var entries = try await client.readLog(from: LogIndex(1), of: server, patience: .zero).entries
        let label = "the log of \(server.id)"
        guard let (header, entry) = try EntryReading.next(&entries, label), header.index == LogIndex(1) else {
            return nil
        }
        // A restore ignores the members, but a configuration cannot be empty.
        let member = Member(id: server.id, uid: server.uid, nodeID: NodeID(high: 0, low: 1), address: server.address)
        let metadata = SnapshotMetadata(
            cluster: id, index: header.index, term: header.term, time: header.time, machineVersion: 0,
            machine: status.machine, configuration: ClusterConfiguration(members: [member]), configurationIndex: .zero)
        var encoder = SnapshotEncoder(metadata, salt: header.time)
        var file = encoder.start
        for live in LiveIndexes([header.index]).encodedPieces() {
            file.writeImmutableBuffer(try encoder.block(.live(live)))
        }
        file.writeImmutableBuffer(encoder.end())
        var check = SnapshotVerifier(length: UInt64(file.readableBytes), label: label)
        try check.verify(file: file)
        try check.verify(entries: entry)
        let spool = try ChunkSpool(directory: spoolDirectory)
        try spool.append(Chunk(.file, file, level: level))
        try spool.append(Chunk(.entries, entry, level: level))
        let row = try row(
            try check.finish(), chunk.machineConfiguration, UInt64(file.readableBytes), check, spool, began)
        return (row, spool)
    }
}
