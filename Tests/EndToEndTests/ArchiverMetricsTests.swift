import FlotillaTestNode
import Foundation
import TestSupport
import Testing

/// Tests the metrics with which the archiver reports that it can't take backups.
@Suite(.realProcesses, .requires("curl")) struct ArchiverMetricsTests {
    @Test func `the metrics report a missing cluster and a deleted archive file`() async throws {
        try await ArchiverStage.with(1) { stage in
            let port = try FreePorts.find(1)[0]
            let archiver = try stage.startArchiver("--clusters", "kv,typo", "--listen", "127.0.0.1:\(port)")
            try await stage.wait(forMetric: "missing_clusters", at: port) { $0 == 1 }
            try await stage.wait(forMetric: "snapshots_total", at: port) { $0 > 0 }
            try await stage.wait(forMetric: "file_missing", at: port) { $0 == 0 }
            try FileManager.default.removeItem(atPath: stage.database)
            try await stage.wait(forMetric: "file_missing", at: port) { $0 == 1 }
            _ = try await eventually("the log names both") {
                ["cluster typo is named in", "was removed or replaced"].allSatisfy(archiver.printed.contains)
                    ? true : nil
            }
        }
    }
}
