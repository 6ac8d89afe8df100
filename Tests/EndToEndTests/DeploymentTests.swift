import Foundation
import TestSupport
import Testing

/// The files that tell container engines and systemd what to run.
@Suite(
    .enabled(if: SmallDisk.isPossible, "no network of one's own can be made here"), .realProcesses,
    .requiresOptimisedBuild)
struct DeploymentTests {
    @Test func `fleets of the shipped files serve, and each process has its own key and the least rights`()
        async throws
    {
        let script = Binaries.repository.appending(path: "Tests/scripts/deployment-test").path(percentEncoded: false)
        let result = try await run(script, [Binaries.directory.path(percentEncoded: false)])
        #expect(result.status == 0, "\(result.output)\(result.error)")
    }
}
