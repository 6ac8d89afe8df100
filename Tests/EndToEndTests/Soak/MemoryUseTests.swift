import Flotilla
import Foundation
import TestSupport
import Testing

let isSoakingMemory = ProcessInfo.processInfo.environment["FLOTILLA_SOAK_MEMORY"] != nil

/// Compares the resident memory of a node with the size that its state machine reports.
@Suite(.serialized, .enabled(if: isSoakingMemory, "'make soak' runs it"), .realProcesses, .requiresLinux)
struct MemoryUseTests {
    private static let rows = [
        ("tree", 3_000, 66_000), ("tree", 1_000_000, 16), ("queue", 1_500_000, 100), ("queue", 1_000_000, 16),
        ("kv", 200_000, 1_000), ("kv", 2_000_000, 16), ("locks", 10_000, 200),
    ]

    @Test(arguments: rows)
    func `a node's memory matches the reported state size, and is released after deletes`(
        machine: String, count: Int, bytes: Int
    ) async throws {
        try await LocalCluster.with(1, flags: ["--memory-table-max-bytes", "\(16 << 20)"]) { fleet in
            let client = try await fleet.client(timeout: .seconds(60))
            let hoard = try await Hoard("c", of: machine, by: client, on: fleet.names)
            var line = "\(machine), \(count) of \(bytes) bytes; reported and resident MiB:"
            func compare(_ when: String, reported range: Range<Int>) async throws {
                line += try await eventually(within: 120, "\(line) \(when)") { () -> String? in
                    let values = try await client.overview(of: NodeName("n1")).values
                    let reported = Int(values.first { $0.name == "state_bytes" }?.value ?? 0)
                    let resident = fleet["n1"].memory.now
                    guard range.contains(reported), resident > 0, resident < reported + reported / 4 + 96 << 20 else {
                        return nil
                    }
                    return " \(when) \(reported >> 20), \(resident >> 20);"
                }
            }
            try await hoard.store(0..<count, bytes: bytes)
            try await fleet.must("snapshot c --timeout 60")
            try await compare("filled", reported: count * bytes..<Int.max)
            try await fleet.killAndRestartAll()
            _ = try await eventually("the restore") {
                try await client.overview(of: NodeName("n1")).servers.first?.values.first {
                    $0.name == "state_bytes" && $0.value >= count * bytes
                }
            }
            try await compare("restarted", reported: count * bytes..<Int.max)
            try await hoard.delete(0..<count, bytes: bytes)
            if machine == "tree" { try await client.tree("c").changeLimits(historyBytes: 1) }
            try await compare("emptied", reported: 0..<1 << 20)
            print(line)
            await client.shutdown()
        }
    }
}
