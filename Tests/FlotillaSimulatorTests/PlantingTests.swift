import FlotillaSimulator
import Foundation
import Testing

@Suite("Inserting mutants into the sources")
struct PlantingTests {
    private static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent().path(percentEncoded: false)

    private func mutant(_ name: String, _ original: String, in file: String = "Libraries/A.swift") throws -> Mutant {
        try Mutant(
            name: name,
            text:
                "A bug.\nrule: r\nfile: \(file)\n<<<\n\(original)\n===\nisPlanted(\"\(name)\") ? 0 : \(original)\n>>>\n"
        )
    }

    private func sources(_ text: String) -> PlantedSources {
        PlantedSources { ["Libraries/A.swift", "Libraries/Protocol/FlotillaWire/B.swift"].contains($0) ? text : nil }
    }

    @Test func `two mutants in one file are applied in sequence, each guarded by its own switch`() throws {
        var sources = sources("import FlotillaWire\n\nlet sum = 1 + 2\n")
        try sources.plant(mutant("one", "1"))
        try sources.plant(mutant("two", "2"))
        #expect(
            sources.files == [
                "Libraries/A.swift": """
                import FlotillaWire

                let sum = isPlanted("one") ? 0 : 1 + isPlanted("two") ? 0 : 2

                """
            ])
    }

    @Test func `a changed file imports the module of isPlanted unless the file is in that module`() throws {
        var sources = sources("let sum = 1\n")
        try sources.plant(mutant("one", "1"))
        try sources.plant(mutant("other", "1", in: "Libraries/Protocol/FlotillaWire/B.swift"))
        #expect(sources.files["Libraries/A.swift"]?.hasPrefix("import FlotillaWire\nlet sum") == true)
        #expect(sources.files["Libraries/Protocol/FlotillaWire/B.swift"]?.hasPrefix("let sum") == true)
    }

    @Test(arguments: [("3", "nowhere"), ("1", "more than once")])
    func `a mutant is rejected unless its original text occurs exactly once`(_ text: String, _ places: String) throws {
        var sources = sources("1 + 1 + 2")
        let error = MutantError(
            mutant: "bug", reason: "in Libraries/A.swift this text stands \(places):\n\(text)")
        #expect(throws: error) { try sources.plant(mutant("bug", text)) }
    }

    @Test func `a mutant that changes a missing file is rejected`() throws {
        var sources = sources("1")
        let error = MutantError(mutant: "bug", reason: "there is no file Libraries/C.swift")
        #expect(throws: error) { try sources.plant(mutant("bug", "1", in: "Libraries/C.swift")) }
    }

    @Test func `every mutant in the repository can be inserted into the current sources`() throws {
        let mutants = try MutantFiles.read(from: Self.root + "Tests/Mutants")
        #expect(mutants.count >= 50)
        let planted = try MutantFiles.plant(mutants, inSourcesAt: Self.root)
        #expect(Set(planted.files.keys) == Set(mutants.flatMap { $0.changes.map(\.file) }))
        for mutant in mutants {
            #expect(planted.files.values.contains { $0.contains("isPlanted(\"\(mutant.name)\")") })
        }
    }

    @Test func `the copied sources contain every target, the mutants and the switch, and no leftover files`() throws {
        let place = FileManager.default.temporaryDirectory.appending(path: "planting-\(UUID())").path(
            percentEncoded: false)
        defer { try? FileManager.default.removeItem(atPath: place) }
        let mutants = try MutantFiles.read(from: Self.root + "Tests/Mutants")
        let planted = try MutantFiles.plant(mutants, inSourcesAt: Self.root)
        try MutantFiles.copy(Self.root, to: place, with: planted)
        let changed = try #require(planted.files.keys.min())
        #expect(try String(contentsOfFile: "\(place)/\(changed)", encoding: .utf8) == planted.files[changed])
        #expect(FileManager.default.fileExists(atPath: "\(place)/\(PlantedSources.switchFile)"))
        #expect(
            FileManager.default.contentsEqual(atPath: "\(place)/Package.swift", andPath: Self.root + "Package.swift"))
        let manifest = try String(contentsOfFile: Self.root + "Package.swift", encoding: .utf8)
        let targetPaths = manifest.matches(of: /\b(?:in|path): "(\w+\/[\w\/-]+)"/).map(\.1)
        #expect(!targetPaths.isEmpty)
        #expect(targetPaths.filter { !FileManager.default.fileExists(atPath: "\(place)/\($0)") } == [])
        try "left over".write(toFile: "\(place)/Libraries/Old.swift", atomically: true, encoding: .utf8)
        try MutantFiles.copy(Self.root, to: place, with: planted)
        #expect(!FileManager.default.fileExists(atPath: "\(place)/Libraries/Old.swift"))
    }
}
