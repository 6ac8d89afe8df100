import Foundation
import TestSupport
import Testing

/// Tests off-site copies of archived snapshots.
@Suite(.serialized, .realProcesses) struct ArchiveCopyTests {
    @Test func `a cluster is restored from a copy that the copy command has saved`() async throws {
        try await ArchiverStage.with(1) { stage in
            _ = try await stage.write(1...50)
            let copy = stage.cluster.directory.appending(path: "taken.db").path(percentEncoded: false)
            let command = #"cp "$FLOTILLA_COPY_FILE" '\#(copy).part' && mv '\#(copy).part' '\#(copy)'"#
            let archiver = try stage.startArchiver("--copy-command", command)
            _ = try await eventually("a copy is there") { FileManager.default.fileExists(atPath: copy) ? true : nil }
            archiver.signal(SIGTERM)
            #expect(try await archiver.ended() == 0)
            let restored = try await run(
                "flotilla-archiver",
                [
                    "restore", "--database", copy, "--endpoints", stage.cluster.endpointList, "--from", "kv",
                    "--cluster", "back", "--members", "n1",
                ])
            #expect(restored.status == 0, "\(restored.error)")
            let keys = try await stage.flotilla("list", "--cluster", "back").output.split(separator: "\n")
            #expect(keys.count == 51)
        }
    }
}
