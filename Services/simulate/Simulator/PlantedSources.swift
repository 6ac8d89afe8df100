/// In-memory copies of the source files into which mutants (deliberate bugs) have been inserted. This type does no file
/// I/O itself.
package struct PlantedSources {
    /// The name of the generated function that returns at run time whether a mutant is enabled.
    static let function = "isPlanted"
    /// The module that contains the generated `isPlanted` function. Changed files in other modules import this module.
    static let module = "FlotillaWire"
    /// The environment variable that names the mutant to turn on.
    package static let variable = "FLOTILLA_PLANTED"

    /// The contents of the files that were changed, by path.
    package private(set) var files: [String: String] = [:]
    private let read: (String) -> String?

    /// Creates a set of sources with no mutants inserted.
    ///
    /// - Parameter read: Returns the contents of a source file, given its path from the root of the repository, or
    ///   `nil` if the file does not exist.
    package init(read: @escaping (String) -> String?) { self.read = read }

    /// Applies all changes of a mutant.
    ///
    /// - Throws: `MutantError` if a file is missing, or if the text to replace does not occur exactly once in the file
    ///   after the earlier changes.
    package mutating func plant(_ mutant: Mutant) throws(MutantError) {
        for change in mutant.changes {
            guard let text = files[change.file] ?? read(change.file) else {
                throw MutantError(mutant: mutant.name, reason: "there is no file \(change.file)")
            }
            let parts = text.split(separator: change.original, maxSplits: 2, omittingEmptySubsequences: false)
            guard parts.count == 2 else {
                throw MutantError(
                    mutant: mutant.name,
                    reason: "in \(change.file) this text stands \(parts.count > 2 ? "more than once" : "nowhere"):\n"
                        + change.original)
            }
            files[change.file] = Self.importing(parts[0] + change.replacement + parts[1], in: change.file)
        }
    }

    private static func importing(_ text: String, in file: String) -> String {
        let line = "import \(module)\n"
        return file.hasPrefix("Libraries/Protocol/\(module)/") || text.hasPrefix(line) || text.contains("\n" + line)
            ? text : line + text
    }

    /// The path of the generated source file that defines `isPlanted`.
    package static let switchFile = "Libraries/Protocol/\(module)/Planted.swift"

    /// The source code of the generated `isPlanted` function. The function reads the environment once and compares
    /// bytes, so a run with no mutant enabled is barely slower.
    package static let switchSource = """
        #if canImport(Glibc)
        import Glibc
        #elseif canImport(Musl)
        import Musl
        #else
        import Darwin
        #endif

        private let planted: [UInt8] = getenv("\(variable)").map { Array(String(cString: $0).utf8) } ?? []

        /// Whether this run is to have the bug of this name.
        public func \(function)(_ name: StaticString) -> Bool {
            guard !planted.isEmpty, planted.count == name.utf8CodeUnitCount else { return false }
            return memcmp(planted, name.utf8Start, planted.count) == 0
        }

        """
}
