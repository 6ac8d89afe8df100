import ArgumentParser
import Foundation
import Testing

@testable import FlotillaNodeService

/// Checks that `docs/reference/settings.md` agrees with the code.
@Suite struct SettingsPageTests {
    private static let page = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appending(path: "docs/reference/settings.md")

    /// The name and the default of each setting in the node's section of the page.
    private func rows() throws -> [(name: String, value: String)] {
        let text = try String(contentsOf: Self.page, encoding: .utf8)
        let sections = text.components(separatedBy: "\n## ")
        let section: String = sections.filter { $0.hasPrefix("flotilla-node\n") }.joined(separator: "\n")
        return section.split(separator: "\n").compactMap { line in
            let cells = line.split(separator: "|").map { $0.trimmingCharacters(in: .whitespaces) }
            guard cells.count == 3, let name = cells[0].wholeMatch(of: /`([a-z-]+)`/) else { return nil }
            return (name: String(name.output.1), value: cells[1])
        }
    }

    private func settings(_ flags: [SettingKey: String] = [:]) throws -> NodeSettings {
        let required: [SettingKey: String] = [.name: "n1", .listen: "127.0.0.1:7401", .dataDirectory: "data"]
        let layers = try SettingLayers(flags: required.merging(flags) { $1 }, environment: [:], file: nil)
        return try NodeSettings(layers)
    }

    @Test func `the settings reference lists exactly the node's settings, each once`() throws {
        #expect(try rows().map { $0.name }.sorted() == SettingKey.allCases.map(\.rawValue).sorted())
    }

    @Test func `the defaults in the help text match the settings reference`() throws {
        let options = NodeCommand.helpMessage(columns: 1_000).components(separatedBy: "\n  --")
        var count = 0
        for (name, value) in try rows() {
            guard let option = options.first(where: { $0.hasPrefix(name + " ") }),
                let given = option.firstMatch(of: /\(default ([0-9]+( to [0-9]+)?)/)?.output.1
            else { continue }
            #expect(given == value, "\(name)")
            count += 1
        }
        #expect(count > 15)
    }

    @Test func `setting a documented default explicitly changes nothing`() throws {
        let usual = try settings()
        var count = 0
        for (name, value) in try rows() {
            // Skip defaults that the reference describes in prose instead of giving a value.
            guard let value = value.wholeMatch(of: /`?([0-9a-z]+)`?/)?.output.1, value != "none" else { continue }
            let key = try #require(SettingKey(rawValue: name))
            let given = try settings([key: String(value)])
            #expect("\(given)" == "\(usual)", "\(name) is \(value) on the page")
            count += 1
        }
        #expect(count > 20)
    }
}
