import Foundation
import TestSupport
import Testing

/// Tests a fleet with a host whose name cannot be resolved.
@Suite(
    .enabled(if: SmallDisk.isPossible, "no network of one's own can be made here"), .realProcesses,
    .requires("ip"))
struct SlowNameTests {
    @Test func `two of three nodes serve requests while DNS lookups for the third hang`() async throws {
        let script = Binaries.repository.appending(path: "Tests/scripts/slow-name").path(percentEncoded: false)
        let result = try await run(script, [Binaries.directory.path(percentEncoded: false)])
        #expect(result.status == 0, "\(result.output)\(result.error)")
    }
}
