import Foundation
import TestSupport
import Testing

/// Checks that the test helpers leak no file descriptors, because the end-to-end tests start hundreds of programs from
/// one process.
@Suite(.realProcesses, .requiresLinux) struct ProcessFilesTests {
    @Test func `running a program leaves none of its output files open in the test process`() async throws {
        let result = try await run("/bin/readlink", ["/proc/self/fd/1", "/proc/self/fd/2"])
        let files = result.output.split(separator: "\n")
        try #require(files.count == 2)
        let open = try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").compactMap { number in
            // Other tests may have closed a file since the listing.
            try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\(number)")
        }
        #expect(open.filter { path in files.contains { path.hasPrefix($0) } } == [])
    }
}
