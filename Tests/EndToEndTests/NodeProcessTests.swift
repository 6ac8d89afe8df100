import TestSupport
import Testing

@Suite(.realProcesses) struct NodeProcessTests {
    @Test func `a killed node is reaped although it has a child process`() async throws {
        try await LocalCluster.with(1) { cluster in
            try await cluster["n1"].killed()
            // The `sleep` child simulates the backtracer process that a crashing node spawns.
            try cluster.begin("n1", launcher: ["sh", "-c", #"sleep 60 & exec "$@""#, "sh"])
            try await cluster["n1"].ready()
            await #expect(throws: Never.self) { try await cluster["n1"].killed() }
        }
    }
}
