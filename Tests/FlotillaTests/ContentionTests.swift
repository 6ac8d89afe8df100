import Flotilla
import TestSupport
import Testing

@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ContentionTests {
    @Test(arguments: ["kv", "tree"]) func `600 concurrent updates of one key all succeed, with few retries`(
        machine: String
    ) async throws {
        try await withNode(machine) { node, client in
            let (other, attempts) = (try await anotherClient(of: node), Notes())
            @Sendable func next(_ text: String?) -> String {
                attempts.add("")
                return "\((text.flatMap { Int($0) } ?? 0) + 1)"
            }
            let results: Set<String> = try await withThrowingTaskGroup(of: String.self) { group in
                for number in 0..<600 {
                    let client = number % 2 == 0 ? client : other
                    group.addTask {
                        machine == "kv"
                            ? try await client.keyValue("kv").update("n", timeout: .seconds(60)) { next($0?.string) }
                            : try await client.tree("tree").update("/n", timeout: .seconds(60)) { next($0?.string) }
                    }
                }
                return try await group.reduce(into: []) { $0.insert($1) }
            }
            #expect(results == Set((1...600).map { "\($0)" }))
            #expect(attempts.all.count <= 1_200)
            await other.shutdown()
        }
    }
}
