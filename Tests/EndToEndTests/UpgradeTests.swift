import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests nodes with `machine-upgrade: manual`, whose clusters switch to newer state machine versions only after an
/// operator approves.
@Suite(.serialized, .realProcesses) struct UpgradeTests {
    @Test func `upgrade finish requires all nodes to respond, unless --force is given`() async throws {
        try await LocalCluster.with(3, flags: ["--machine-upgrade", "manual"]) { cluster in
            func upgrade(_ arguments: String...) async throws -> ToolResult {
                try await flotilla(["upgrade"] + arguments, endpoints: cluster.endpointList)
            }
            let status = try await upgrade("status")
            #expect(status.status == 0, "\(status.error)")
            for line in [
                "node n3: release \(Release.current), waits for approval\n",
                "machine kv: all nodes can run version 0, 0 is approved, no cluster runs less\n",
            ] { #expect(status.output.contains(line), "\(status.output)") }
            try await cluster["n3"].killed()
            let refused = try await upgrade("finish")
            #expect(refused.status == 1 && refused.error.contains("not finished"), "\(refused.error)")
            let forced = try await upgrade("finish", "--force")
            #expect(forced.status == 0 && forced.error.contains("left out"), "\(forced.error)")
            try await cluster.restart("n3")
            let finished = try await upgrade("finish")
            #expect(finished.status == 0 && finished.output.contains("machine kv\n"), "\(finished.error)")
            for number in 1...3 {
                let note = cluster.dataDirectory(number).appending(path: "approved")
                #expect(FileManager.default.fileExists(atPath: note.path(percentEncoded: false)))
            }
        }
    }
}
