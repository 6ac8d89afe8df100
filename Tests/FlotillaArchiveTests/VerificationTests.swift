import FlotillaWire
import Foundation
import GRDB
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime, .serialized) struct VerificationTests {
    private func problems(_ shelf: Shelf) async throws -> [String] {
        try await Verification(database: shelf.database).run().problems
    }

    @Test func `an intact archive has no problems, and a gap in its log is only a note`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.add(20)
        try shelf.addLog(11...25)
        try shelf.addLog(30...31)
        let findings = try await Verification(database: shelf.database).run()
        #expect(findings.problems.isEmpty && findings.snapshots == 2 && findings.logs == 2)
        #expect(findings.notes.count == 1 && findings.notes[0].contains("entries after 25 up to 30"))
    }

    @Test func `a gap directly after the oldest snapshot is noted`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.add(50)
        try shelf.addLog(51...60)
        let findings = try await Verification(database: shelf.database).run()
        #expect(findings.problems.isEmpty)
        #expect(findings.notes.count == 1 && findings.notes[0].contains("entries after 10 up to 51"))
    }

    @Test(arguments: [
        "UPDATE snapshot SET cluster = 'other'", "UPDATE snapshot SET clusterID = upper(clusterID) || 'x'",
        "UPDATE snapshot SET machine = 'counter'", "UPDATE snapshot SET machineVersion = 2",
        "UPDATE snapshot SET machineConfiguration = x'00'", "UPDATE snapshot SET logIndex = 11",
        "UPDATE snapshot SET term = 4", "UPDATE snapshot SET time = time + 1",
        "UPDATE snapshot SET members = '[]'", "UPDATE snapshot SET configurationIndex = 1",
        "UPDATE snapshot SET source = 'kv@n2'", "UPDATE snapshot SET fileBytes = fileBytes + 1",
        "UPDATE snapshot SET fileBytes = -1", "UPDATE snapshot SET entryBytes = 1",
        "UPDATE snapshot SET entryCount = 1", "UPDATE snapshot SET chunks = 2", "UPDATE snapshot SET storedBytes = 1",
        "UPDATE snapshot SET checksum = 1", "UPDATE snapshot SET archivedAt = 1", "UPDATE snapshot SET seconds = 2.5",
        "UPDATE snapshot SET rowChecksum = 1", "DELETE FROM snapshotChunk WHERE number = 0",
        "DELETE FROM snapshotChunk WHERE number = 2", "UPDATE snapshotChunk SET kind = 'file'",
        "UPDATE snapshotChunk SET rawBytes = rawBytes + 1", "UPDATE snapshotChunk SET rawBytes = 'many'",
        "UPDATE snapshotChunk SET checksum = checksum + 1", "UPDATE snapshotChunk SET checksum = -1",
        "UPDATE snapshotChunk SET data = x'789c030000000001' WHERE number = 1",
        "UPDATE snapshotChunk SET number = CASE number WHEN 0 THEN 10 WHEN 1 THEN 11 ELSE 12 END",
        "UPDATE snapshotChunk SET data = (SELECT data FROM snapshotChunk WHERE number = 0) WHERE number = 1",
        "UPDATE logChunk SET clusterID = 'x'", "UPDATE logChunk SET firstIndex = 12",
        "UPDATE logChunk SET lastIndex = 14", "UPDATE logChunk SET firstTime = firstTime + 1",
        "UPDATE logChunk SET lastTerm = 4", "UPDATE snapshot SET logIndex = -1, term = -1",
        "UPDATE snapshot SET time = -1", "UPDATE logChunk SET lastIndex = 9223372036854775807",
        "UPDATE logChunk SET rawBytes = 3", "UPDATE logChunk SET checksum = 3",
        "UPDATE logChunk SET data = x'00'", "UPDATE snapshot SET logIndex = 9223372036854775807",
        "UPDATE logChunk SET firstIndex = -9223372036854775808",
    ])
    func `verification detects every modification of the stored rows`(change: String) async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...15)
        try await shelf.database.pool.write { try $0.execute(sql: change) }
        let found = try await problems(shelf)
        #expect(!found.isEmpty)
        guard !change.contains("logChunk") else { return }
        let snapshot = try #require(try shelf.database.snapshots().first)
        await #expect(throws: (any Error).self) {
            try await ArchiveReader(database: shelf.database, snapshot: snapshot).read()
        }
    }
}
