import FlotillaSimulation
import TestSupport
import Testing

/// Tests the `flotilla-simulate` executable.
@Suite(.serialized) struct SimulatorTests {
    @Test func `a seed produces the same trace in every process and build configuration`() async throws {
        // Each process has a different hash seed, so any dependence on dictionary order would change the trace.
        let worlds = seeds(quick: 3, full: 6)
        let arguments = ["--seeds", "1..\(worlds.count)", "--hashes"]
        let first = try await run("flotilla-simulate", arguments)
        let second = try await run("flotilla-simulate", arguments)
        let here = worlds.map { seed in
            let world = World(Plan(seed: seed))
            _ = world.run()
            return "seed \(seed): trace \(String(world.trace.hash, radix: 16))"
        }
        #expect(first.status == 0 && second.status == 0)
        #expect(first.output.split(separator: "\n").prefix(worlds.count).map(String.init) == here)
        #expect(second.output.split(separator: "\n").prefix(worlds.count).map(String.init) == here)
    }

    @Test func `invalid arguments are rejected with an error message`() async throws {
        for arguments in [["--seeds", "9..3"], ["--seeds", "x"], ["--seeds", "1..4", "--trace"], ["--keep", "1,b"]] {
            let result = try await run("flotilla-simulate", arguments)
            #expect(result.status != 0)
            #expect(result.error.contains("Error"), "\(arguments)")
        }
    }
}
