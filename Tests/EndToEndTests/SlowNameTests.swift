import Foundation
import TestSupport
import Testing

/// Hosts whose names nobody can resolve.
@Suite(
    .enabled(if: SmallDisk.isPossible, "no network of one's own can be made here"), .realProcesses,
    .requires("ip", "python3"))
struct SlowNameTests {
    @Test func `two nodes of three serve though no name server answers for the third`() async throws {
        let script = Binaries.repository.appending(path: "Tests/scripts/slow-name").path(percentEncoded: false)
        let result = try await run(script, [Binaries.directory.path(percentEncoded: false)])
        #expect(result.status == 0, "\(result.output)\(result.error)")
    }
}
