import Flotilla
import FlotillaCoding
import FlotillaNode
import Foundation
import HashTreeCollections
import ThreeNodes

/// `states [ENTRIES]` measures how long commands wait while a large `CodableMachine` writes a snapshot, and how long
/// 600 concurrent updates of one key take.
@main struct States {
    static func main() async throws {
        guard let count = Int(CommandLine.arguments.dropFirst().first ?? "1000000"), count > 0 else {
            print("usage: states [ENTRIES]")
            exit(2)
        }
        try await measure([String: Account].self, entries: count)
        try await measure(TreeDictionary<String, Account>.self, entries: count)
        try await ThreeNodes.run(in: directory) { nodes in
            let tree = try await nodes.client.create("tree", of: Tree.self)
            let time = try await ContinuousClock().measure {
                try await withThrowingDiscardingTaskGroup { group in
                    for _ in 0..<600 {
                        group.addTask { try await tree.update("/n") { "\((Int($0?.string ?? "") ?? 0) + 1)" } }
                    }
                }
            }
            print("\(try await tree.get("/n")?.string ?? "no") updates of one key: \(milliseconds(time))")
        }
    }

    static let directory = ".bench/states-\(ProcessInfo.processInfo.processIdentifier)"

    static func milliseconds(_ time: Duration) -> String { String(format: "%.1f ms", time / .milliseconds(1)) }

    static func measure<Storage: Table>(_ storage: Storage.Type, entries: Int) async throws {
        // Disable the nodes' divergence checks, because three nodes that encode their states at the same time would
        // leave no CPU core for the commands. The benchmark compares the states itself at the end.
        try await ThreeNodes.run(in: directory, machines: .shipped(and: Accounts<Storage>.self), compares: false) {
            nodes in
            let accounts = try await nodes.client.create("accounts", of: Accounts<Storage>.self)
            for first in stride(from: 0, to: entries, by: 1_000) {
                try await accounts.process(Array(first..<min(entries, first + 1_000)))
            }
            let writer = Task {
                var longest = (command: Duration.zero, apply: Duration.zero)
                while !Task.isCancelled {
                    let start = ContinuousClock.now
                    // Send the command in a separate task, so that cancelling `writer` does not cancel the command.
                    let nanoseconds = try await Task { try await accounts.process([0]).reply }.value
                    longest = (max(longest.command, .now - start), max(longest.apply, .nanoseconds(nanoseconds)))
                    // Pause to limit the rate of commands. The sleep fails only if `writer` is cancelled.
                    try? await Task.sleep(for: .milliseconds(5))
                }
                return longest
            }
            let snapshot = try await ContinuousClock().measure {
                _ = try await accounts.takeSnapshot(timeout: .seconds(60))
            }
            writer.cancel()
            let longest = try await writer.value
            print("\(storage): writing and checking a snapshot takes \(milliseconds(snapshot))")
            print("  longest apply \(milliseconds(longest.apply)), longest command \(milliseconds(longest.command))")
            var states: Set<ByteBuffer> = []
            for node in nodes.nodes {
                var bytes = ByteBuffer()
                try await node.query(accounts.name, of: Accounts<Storage>.self) { state, _ in state }.encode(
                    into: &bytes)
                states.insert(bytes)
            }
            print("  different states among 3 members: \(states.count), of \(states.map(\.readableBytes)) bytes")
        }
    }
}
