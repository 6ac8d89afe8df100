import Foundation
import Testing

/// The layers of Libraries/README.md: which module may import which.
@Suite struct ImportsTests {
    /// From the lowest to the highest, as in Package.swift.
    private static let layers = [
        "Support/CFlotilla", "Support/FlotillaMemory",
        "Protocol/FlotillaWire", "Support/FlotillaText", "Protocol/FlotillaAccess",
        "Node/FlotillaConsensus", "Node/FlotillaStorage", "Node/FlotillaLog",
        "StateMachines/FlotillaMachine",
        "StateMachines/FlotillaMachines", "StateMachines/FlotillaCoding", "Node/FlotillaEngine",
        // The engine must not know the rules of the fleet.
        "Node/FlotillaFleet", "Node/FlotillaKernel", "Support/FlotillaDNS",
        "Protocol/FlotillaSecurity", "Node/FlotillaNode", "Node/FlotillaSimulation", "StateMachines/FlotillaTesting",
        "SDK/FlotillaClient", "SDK/Flotilla", "SDK/FlotillaEmbedded",
        // The highest, as only a program may choose their conformances.
        "StateMachines/FlotillaFoundation", "StateMachines/FlotillaResult",
        "SDK/FlotillaKit", "SDK/FlotillaEmbeddedKit", "SDK/FlotillaTestKit",
    ]
    private static let libraries = layers.map { URL(filePath: $0).lastPathComponent }

    private static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    @Test func `every library has its layer`() throws {
        let found = try folders(in: "Libraries").flatMap { group in
            try folders(in: "Libraries/\(group)").map { "\(group)/\($0)" }
        }
        #expect(Set(found) == Set(Self.layers))
    }

    @Test(arguments: layers.indices)
    func `a library imports only the layers below it`(layer: Int) throws {
        for (file, module) in try imports(in: "Libraries/\(Self.layers[layer])") where module.hasPrefix("Flotilla") {
            #expect(Self.libraries[..<layer].contains(module), "\(file) imports \(module)")
        }
    }

    /// The kernel must not be able to wait. So neither it nor these layers import anything that does I/O, has threads or
    /// reads clocks.
    @Test(arguments: [
        "Protocol/FlotillaWire", "Protocol/FlotillaAccess", "Node/FlotillaConsensus", "Node/FlotillaFleet",
        "Node/FlotillaLog", "Support/FlotillaMemory", "StateMachines/FlotillaMachine",
        "StateMachines/FlotillaMachines", "Node/FlotillaEngine", "Node/FlotillaKernel",
    ])
    func `the synchronous layers import no I/O`(library: String) throws {
        let allowed = Set(Self.libraries + ["NIOCore", "DequeModule", "HeapModule", "SortedCollections"])
        let found = try imports(in: "Libraries/\(library)")
        #expect(!found.isEmpty)
        for (file, module) in found { #expect(allowed.contains(module), "\(file) imports \(module)") }
    }

    /// Only its main imports a service. What services share is in `common`.
    @Test func `no service imports another`() throws {
        let allowed = Set(Self.libraries + ["FlotillaServing", "FlotillaCommandLine"])
        let parts = try folders(in: "Services").flatMap { service in
            try folders(in: "Services/\(service)").filter { $0 != "Main" }.map { "Services/\(service)/\($0)" }
        }
        #expect(parts.contains("Services/archiver/Archive"))
        for (file, module) in try parts.flatMap(imports) where module.hasPrefix("Flotilla") {
            #expect(allowed.contains(module), "\(file) imports \(module)")
        }
    }

    /// FlotillaKit exports the types of these modules individually, and `Counter` as `CounterMachine`.
    @Test(arguments: ["SDK/Flotilla", "StateMachines/FlotillaMachines", "Protocol/FlotillaWire"])
    func `the kits export every type of the API reference`(library: String) throws {
        let module = URL(filePath: library).lastPathComponent
        let exports = try String(
            contentsOf: Self.root.appending(path: "Libraries/SDK/FlotillaKit/Exports.swift"), encoding: .utf8)
        let types = try swiftFiles(in: "Libraries/\(library)").flatMap(documentedTypes)
        let missing = types.filter { $0 != "Counter" && !exports.contains(" \(module).\($0)\n") }
        #expect(!types.isEmpty)
        #expect(missing.isEmpty)
    }

    /// Returns the top-level public types of a file, except those that are hidden from the API reference.
    private func documentedTypes(in file: URL) throws -> [Substring] {
        let declaration = /public (?:final |indirect )?(?:struct|class|enum|actor|protocol|typealias) (\w+)/
        let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
        return zip([""] + lines, lines).compactMap { previous, line in
            previous.hasPrefix("@_documentation") ? nil : line.prefixMatch(of: declaration)?.1
        }
    }

    private func swiftFiles(in folder: String) throws -> [URL] {
        let url = Self.root.appending(path: folder)
        let files = try #require(FileManager.default.enumerator(at: url, includingPropertiesForKeys: nil))
        return files.compactMap { $0 as? URL }.filter { $0.pathExtension == "swift" }
    }

    private func folders(in folder: String) throws -> [String] {
        try FileManager.default.contentsOfDirectory(
            atPath: Self.root.appending(path: folder).path(percentEncoded: false)
        )
        .filter { !$0.contains(".") }
    }

    /// Each import in the Swift files below a folder.
    private func imports(in folder: String) throws -> [(file: String, module: String)] {
        try swiftFiles(in: folder).flatMap { file in
            try String(contentsOf: file, encoding: .utf8).split(separator: "\n").compactMap { line in
                let words = line.split(separator: " ")
                guard let place = words.firstIndex(of: "import"), place < 2, words.count > place + 1,
                    !line.hasPrefix(" "), !line.hasPrefix("/")
                else { return nil }
                return (file.lastPathComponent, String(words[words.endIndex - 1].prefix { $0 != "." }))
            }
        }
    }
}
