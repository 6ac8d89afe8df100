import Foundation

/// Reads `.mutant` files, which define deliberate bugs, and writes a copy of the sources that contains those bugs.
package enum MutantFiles {
    /// Reads all mutants of a directory, in the order of their names.
    package static func read(from directory: String) throws -> [Mutant] {
        let names = try FileManager.default.contentsOfDirectory(atPath: directory)
        return try names.filter { $0.hasSuffix(Mutant.suffix) }.sorted().map { name in
            try Mutant(
                name: String(name.dropLast(Mutant.suffix.count)),
                text: String(contentsOfFile: "\(directory)/\(name)", encoding: .utf8))
        }
    }

    /// Applies the changes of all mutants to in-memory copies of the source files under `root`, and returns the result.
    package static func plant(_ mutants: [Mutant], inSourcesAt root: String) throws -> PlantedSources {
        var sources = PlantedSources { try? String(contentsOfFile: "\(root)/\($0)", encoding: .utf8) }
        for mutant in mutants { try sources.plant(mutant) }
        return sources
    }

    /// The top-level files and directories of the repository that a build needs.
    private static let parts = [
        "Package.swift", "Package.resolved", "Libraries", "Services", "Examples", "Tests",
        "Benchmarks/Sources",
    ]

    /// Copies a repository, substituting the files that contain mutants. Files whose contents have not changed keep
    /// their modification times, so that the copy builds incrementally.
    ///
    /// - Parameter target: The destination directory. Leftover files of an earlier copy are removed.
    package static func copy(_ root: String, to target: String, with sources: PlantedSources) throws {
        var contents = sources.files.mapValues { Data($0.utf8) }
        contents[PlantedSources.switchFile] = Data(PlantedSources.switchSource.utf8)
        for part in parts {
            for file in files(under: part, in: root) where contents[file] == nil {
                contents[file] = try Data(contentsOf: URL(filePath: "\(root)/\(file)"))
            }
            for file in files(under: part, in: target) where contents[file] == nil {
                try FileManager.default.removeItem(atPath: "\(target)/\(file)")
            }
        }
        for (file, data) in contents { try put(data, at: "\(target)/\(file)") }
    }

    private static func put(_ data: Data, at path: String) throws {
        if FileManager.default.contents(atPath: path) == data { return }
        let directory = URL(filePath: path).deletingLastPathComponent()
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        try data.write(to: URL(filePath: path))
    }

    /// Returns the paths, relative to `root`, of all files under `part`. `part` may be a directory, a single file, or a
    /// path that does not exist.
    private static func files(under part: String, in root: String) -> [String] {
        let path = "\(root)/\(part)"
        var isDirectory: ObjCBool = false
        guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory) else { return [] }
        guard isDirectory.boolValue else { return [part] }
        let names = FileManager.default.subpaths(atPath: path) ?? []
        return names.map { "\(part)/\($0)" }.filter { file in
            var isDirectory: ObjCBool = false
            return FileManager.default.fileExists(atPath: "\(root)/\(file)", isDirectory: &isDirectory)
                && !isDirectory.boolValue
        }
    }
}
