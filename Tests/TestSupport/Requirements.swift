import Foundation
import Testing

extension Trait where Self == ConditionTrait {
    /// Skips a test unless the programs are on the `PATH`. Such a test belongs to `make test-system`, which installs the
    /// programs. `make test` sets `FLOTILLA_TEST_NO_TOOLS=1`, so that it rejects the test on every host.
    package static func requires(_ programs: String...) -> Self {
        let environment = ProcessInfo.processInfo.environment
        let path = environment["FLOTILLA_TEST_NO_TOOLS"] == "1" ? "" : environment["PATH", default: ""]
        let folders = path.split(separator: ":")
        let missing = programs.filter { program in
            !folders.contains { FileManager.default.isExecutableFile(atPath: "\($0)/\(program)") }
        }
        return .enabled(if: missing.isEmpty, "requires \(missing.joined(separator: ", "))")
    }

    /// Skips a test on other systems than Linux. `make test` accepts this reason for a skipped test.
    package static var requiresLinux: Self {
        #if os(Linux)
            .enabled(if: true)
        #else
            .disabled("requires Linux")
        #endif
    }

    /// Skips a test in a debug build, whose programs are too slow for the test's load.
    package static var requiresOptimisedBuild: Self {
        .enabled(if: isOptimisedBuild, "requires an optimised build: use 'make test'")
    }
}

/// Whether the libraries are optimised, as in `make test`.
var isOptimisedBuild: Bool {
    #if DEBUG
        false
    #else
        true
    #endif
}
