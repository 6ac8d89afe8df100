import FlotillaClient
import FlotillaWire
import NIOCore

/// Downloads a member's newest snapshot and computes a digest of its state, without storing the snapshot.
struct SnapshotDigest {
    let client: FlotillaClient
    let server: ServerPlace
    let retrying: Retrying

    /// Downloads and verifies the snapshot, and returns the digest of its state.
    ///
    /// - Throws: `FlotillaError`, and `ArchiveError` with `corrupted`.
    func run() async throws -> SnapshotVerifier.State {
        var part = try await part(nil, at: .file(offset: 0))
        guard case .file(_, let length) = part.content else {
            throw FlotillaError(.unknownServer, "\(server.id) has no snapshot")
        }
        let name = part.name
        var check = SnapshotVerifier(length: length, label: "the snapshot of \(server.id)")
        var offset: UInt64 = 0
        while case .file(let bytes, _) = part.content, bytes.readableBytes > 0 {
            try check.verify(file: bytes)
            offset += UInt64(bytes.readableBytes)
            guard offset < length else { break }
            part = try await self.part(name, at: .file(offset: offset))
        }
        while check.wantsEntries {
            let next = try await self.part(name, at: .entries(after: check.lastEntry))
            guard case .entries(let bytes, _) = next.content, bytes.readableBytes > 0 else { break }
            try check.verify(entries: bytes)
        }
        _ = try check.finish()
        return check.state
    }

    private func part(_ name: SnapshotName?, at position: SnapshotPosition) async throws -> SnapshotRead {
        try await retrying.run("the snapshot of \(server.id) to be read") {
            try await client.readSnapshot(name, at: position, of: server, timeout: .seconds(60))
        }
    }
}
