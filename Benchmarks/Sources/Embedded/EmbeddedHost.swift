import FlotillaEmbeddedKit
import Foundation

/// One of three hosts of an application that embeds its node, with default settings.
///
/// The host prints `ready leader` or `ready follower`. For each line of standard input, which is a `Load` in
/// JSON, the host runs that load and prints a report in JSON.
@main struct EmbeddedHost {
    let address: String
    let hosts: [String]
    let directory: String

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 5, ["codable", "hand-written"].contains(words[4]) else {
            FileHandle.standardError.write(Data("usage: EmbeddedHost OWN ALL DIRECTORY codable|hand-written\n".utf8))
            exit(2)
        }
        let host = Self(address: words[1], hosts: words[2].components(separatedBy: ","), directory: words[3])
        try await words[4] == "codable" ? host.serve(CodableTable.self) : host.serve(HandWrittenTable.self)
    }

    private func serve<Machine: Table>(_ machine: Machine.Type) async throws {
        let store = try StoreService(at: address, among: hosts, in: directory, of: machine)
        let running = Task { try await store.run() }
        defer { running.cancel() }
        try await store.waitUntilReady()
        let table = store.cluster(of: machine)
        let value = String(repeating: "v", count: 256)
        let leader = try await table.leader(waiting: true)
        say(leader?.node == store.node.configuration.name ? "ready leader" : "ready follower")
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        while let line = await nextLine() {
            let load = try JSONDecoder().decode(Load.self, from: Data(line.utf8))
            let put: @Sendable (Int) async throws -> Void = { _ = try await table.process(Machine.put($0, value)) }
            let get: @Sendable (Int) async throws -> Void = { _ = try await table.query(Machine.get($0)) }
            // Queries must find values.
            if load.operation == .query { try await fill(with: put) }
            let report = try await load.run(load.operation == .query ? get : put)
            say(String(decoding: try encoder.encode(report), as: UTF8.self))
        }
    }

    private func fill(with put: @escaping @Sendable (Int) async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for first in 0..<100 {
                group.addTask { for key in stride(from: first, to: Load.keys, by: 100) { try await put(key) } }
            }
        }
    }

    private func say(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

    private func nextLine() async -> String? {
        await withCheckedContinuation { line in Thread.detachNewThread { line.resume(returning: readLine()) } }
    }
}
