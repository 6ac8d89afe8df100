import Flotilla
import Foundation

/// Makes each call of the SDK's built-in state machines, while `bench-features` measures the CPU time.
///
/// Before each row, the program prints a `Row` in JSON. After the row, it prints `done`. Each time, it then waits for a
/// line of input.
@main struct CallLoad {
    struct Row: Encodable {
        let name: String
        let times: Int
        let isLinear: Bool
        let baseline: String?
    }

    static let value = String(repeating: "v", count: 256)

    let client: FlotillaClient
    /// The number of keys or messages.
    let size: Int

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 3, let size = Int(words[2]), size >= 1_000 else {
            FileHandle.standardError.write(Data("usage: CallLoad ENDPOINTS SIZE\n".utf8))
            exit(2)
        }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(60)
        let client = try await FlotillaClient.connect(
            to: words[1].components(separatedBy: ","), configuration: configuration)
        let load = Self(client: client, size: size)
        try await load.useKeyValue()
        try await load.useTree()
        try await load.useQueue()
        try await load.useLocks()
        await client.shutdown()
    }

    /// Measures a call whose job does not depend on the size. `body` receives the number of the repetition.
    func constant<Value>(
        _ name: String, like baseline: String? = "kv.put", _ body: (Int) async throws -> Value
    ) async throws {
        try await measure(Row(name: name, times: 50, isLinear: false, baseline: baseline), body)
    }

    func linear<Value>(_ name: String, like baseline: String?, _ body: () async throws -> Value) async throws {
        try await measure(Row(name: name, times: 1, isLinear: true, baseline: baseline)) { _ in try await body() }
    }

    /// Calls `body` with each number below `size`, from 100 tasks.
    func forAll(_ body: @escaping @Sendable (Int) async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for first in 0..<100 {
                group.addTask { for number in stride(from: first, to: size, by: 100) { try await body(number) } }
            }
        }
    }

    /// Reads the first `count` elements of a sequence, or all of them.
    func read(_ sequence: some AsyncSequence, count: Int = .max) async throws {
        for try await _ in sequence.prefix(count) {}
    }

    private func measure<Value>(_ row: Row, _ body: (Int) async throws -> Value) async throws {
        await report(try JSONEncoder().encode(row))
        for number in 0..<row.times { _ = try await body(number) }
        await report(Data("done".utf8))
    }

    private func report(_ line: Data) async {
        FileHandle.standardOutput.write(line + Data("\n".utf8))
        _ = await withCheckedContinuation { input in Thread.detachNewThread { input.resume(returning: readLine()) } }
    }
}
