import Foundation
import TestSupport
import Testing

/// Tests the shipped deployment files for container engines and systemd.
@Suite(
    .enabled(if: SmallDisk.isPossible, "no network of one's own can be made here"), .realProcesses,
    .requiresOptimisedBuild)
struct DeploymentTests {
    @Test func `the shipped deployment files work, with a separate key and minimal permissions per process`()
        async throws
    {
        let script = Binaries.repository.appending(path: "Tests/scripts/deployment-test").path(percentEncoded: false)
        let result = try await run(script, [Binaries.directory.path(percentEncoded: false)])
        #expect(result.status == 0, "\(result.output)\(result.error)")
    }
}
