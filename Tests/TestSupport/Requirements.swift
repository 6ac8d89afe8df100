import Foundation
import Testing

extension Trait where Self == ConditionTrait {
    /// Skips a test unless the programs are on the `PATH`. `make test` installs them, and fails if a test is skipped.
    package static func requires(_ programs: String...) -> Self {
        let folders = ProcessInfo.processInfo.environment["PATH", default: ""].split(separator: ":")
        let missing = programs.filter { program in
            !folders.contains { FileManager.default.isExecutableFile(atPath: "\($0)/\(program)") }
        }
        return .enabled(if: missing.isEmpty, "requires \(missing.joined(separator: ", "))")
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
