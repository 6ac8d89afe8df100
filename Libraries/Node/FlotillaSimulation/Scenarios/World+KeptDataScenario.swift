import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario that checks the files that nodes retain of a deleted cluster so that it can be restored.
extension World {
    /// The data that a restore has read from the retained files of one deleted member.
    private struct KeptData: Sendable {
        var lack: String?
        var lastIndex: LogIndex
        /// The entries to which the member's snapshot refers, followed by the entries after the snapshot.
        var entries = ByteBuffer()
    }

    /// Deletes a key-value cluster that has entries in memory, in segments and covered by snapshots. Each node must
    /// retain all committed data.
    func tryKeptData(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let request = startRequest(&random, machine: "kv", on: Array(nodes.prefix(3)))
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: nodes[0]) else { return false }
        for _ in 0..<random.number(1...3) {
            if random.chance(perMille: 500) { takeSnapshots(of: cluster, scenarioClient) }
            guard write(random.pick([1, 10, 100]), to: cluster, from: scenarioClient) else { return false }
        }
        guard areWhole(cluster, scenarioClient) else { return false }
        let members = servers(of: cluster).map { (host: $0.host, uid: $0.server.uid, applied: $0.server.applied) }
        guard end(cluster, scenarioClient), isGone(cluster) else { return false }
        return members.allSatisfy { host, uid, applied in
            let computer = computers[host]
            let isKept = advance(for: Self.healLimit) {
                computer.disk.names(in: "/data/discarded").contains { day in
                    computer.disk.contents("/data/discarded/\(day)/\(uid)/server")?.isEmpty == false
                }
            }
            guard reached("keep a deleted server on \(computer.name)", isKept) else { return false }
            let read = runTool(on: computer) { (files) async throws(StorageError) in try await Self.read(uid, files) }
            guard let read else { return reached("read a deleted server on \(computer.name)", false) }
            if let fault = fault(of: read, through: applied, of: cluster) {
                fail(.durability, "what \(computer.name) keeps of \(request.name) can't be restored: \(fault)")
            }
            return true
        }
    }

    /// Reads the snapshot and entries that a restore would need from the retained files of a deleted member.
    private static func read(_ uid: ServerUID, _ files: AsyncFiles) async throws(StorageError) -> KeptData {
        // Ignore errors about other deleted members. Nodes do not fsync retained files, so those may have been lost in
        // a power failure.
        let all = try await DiscardedFiles(of: "/data", files: files).all { _ in }
        guard let item = all.first(where: { $0.creation.uid == uid }) else {
            throw StorageError(.gone, "it is not listed")
        }
        let server = try await DiscardedServer(in: item.path, files: files)
        var kept = KeptData(lack: server.lack, lastIndex: server.lastIndex)
        if let snapshot = server.snapshot {
            var offset: UInt64 = 0
            while offset < snapshot.bytes {
                offset += UInt64(try await server.bytes(of: snapshot, at: offset).readableBytes)
            }
            for index in try await server.liveIndexes(of: snapshot).ascending {
                kept.entries.writeImmutableBuffer(try await server.entry(at: index))
            }
        }
        var next = (server.snapshot?.index ?? .zero).next
        while next <= server.lastIndex {
            let entries = try await server.entries(from: next)
            let first = next
            LogLine.forEachEntry(in: entries) { if $0.index == next { next = next.next } }
            guard next > first else { throw StorageError(.gone, "entry \(next) is missing") }
            kept.entries.writeImmutableBuffer(entries)
        }
        return kept
    }

    private func fault(
        of read: Result<KeptData, StorageError>, through applied: LogIndex, of cluster: ClusterID
    ) -> String? {
        let kept: KeptData
        do { kept = try read.get() } catch { return "\(error)" }
        guard kept.lastIndex >= applied else { return "it ends at \(kept.lastIndex), and \(applied) was applied" }
        var fault = kept.lack
        LogLine.forEachEntry(in: kept.entries) { header in
            guard header.index <= applied else { return }
            let line = checker.committed(at: header.index, of: cluster)
            if line.map({ LogLine(term: $0.term, checksum: $0.checksum) }) != LogLine(header) {
                fault = "another entry was committed at \(header.index)"
            }
        }
        return fault
    }
}
