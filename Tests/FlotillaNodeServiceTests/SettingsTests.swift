import FlotillaKernel
import FlotillaNode
import FlotillaServing
import FlotillaWire
import Foundation
import Logging
import Testing

@testable import FlotillaNodeService

/// Tests parsing of a node's settings, including the variations that editors and hand-written files introduce.
@Suite struct SettingsTests {
    static let text = """
        # Ostsee
        name: n1
        listen: 127.0.0.1:7401
        data-dir: /data/Zoë
        peers: [n2=127.0.0.1:7402, n3=127.0.0.1:7403]
        log-level: INFO
        auto-heal: TRUE
        log-format:

        """

    /// The same settings file in several encodings, line endings and YAML styles.
    static let files: [Data?] = {
        let marked: String = "\u{FEFF}" + text
        let list: String = "[n2=127.0.0.1:7402, n3=127.0.0.1:7403]"
        let texts: [String] = [
            text, marked, text.replacing("\n", with: "\r\n"), text.replacing("\n", with: "\r"),
            text.replacing(": ", with: ":\u{A0} "),
            text.replacing(list, with: "{n2: 127.0.0.1:7402, n3: 127.0.0.1:7403}"),
        ]
        var files: [Data?] = texts.map { $0.data(using: .utf8) }
        files.append(marked.data(using: .utf16LittleEndian))
        files.append(marked.data(using: .utf16BigEndian))
        return files
    }()

    @Test func `election-timeout-ms scales the other timeouts between nodes`() throws {
        let kernel = try settings(Self.files[0], flags: [.electionTimeout: "1500"]).node.kernel
        #expect(kernel.suspicionFloor == .milliseconds(1_500) && kernel.suspicionCeiling == .seconds(9))
        #expect(throws: SettingError.self) { try settings(Self.files[0], flags: [.electionTimeout: "2"]) }
    }

    private func settings(
        _ file: Data?, flags: [SettingKey: String] = [:], environment: [String: String] = [:]
    ) throws -> NodeSettings {
        guard let file else {
            return try NodeSettings(SettingLayers(flags: flags, environment: environment, file: nil))
        }
        let url = FileManager.default.temporaryDirectory.appending(path: "flotilla-test-\(UUID().uuidString)")
        try file.write(to: url)
        defer { try? FileManager.default.removeItem(at: url) }
        return try NodeSettings(
            SettingLayers(flags: flags, environment: environment, file: url.path(percentEncoded: false)))
    }

    @Test(arguments: SettingsTests.files)
    func `a settings file yields the same settings in every encoding`(file: Data?) throws {
        let file: Data = try #require(file)
        let settings = try settings(file)
        #expect(settings.node.name.description == "n1")
        #expect(settings.node.dataDirectory == "/data/Zoë")
        #expect(settings.node.peers.map(\.name.description) == ["n2", "n3"])
        #expect(settings.logLevel == .info)
        #expect(settings.logFormat == .text)
    }

    @Test(arguments: [(String.Encoding.windowsCP1252, 4), (.utf16LittleEndian, 1)])
    func `the encoding of a settings file is never guessed`(encoding: String.Encoding, line: Int) throws {
        let error = try #require(throws: SettingError.self) { try settings(Self.text.data(using: encoding)) }
        #expect("\(error)".hasSuffix("line \(line): is not UTF-8 text; save the file as UTF-8"), "\(error)")
    }

    @Test func `a settings file that would take too much memory or time is rejected`() throws {
        let doubling = (1...40).map { "a\($0): &a\($0) [*a\($0 - 1), *a\($0 - 1)]\n" }.joined()
        let files = [
            ("a0: &a0 x\n\(doubling)*a40 : 1", "line 42: the name of a setting must be text"),
            ("a0: &a0 x\n\(doubling)", "a0: no setting has this name"),
            ("peers: " + String(repeating: "[", count: 500), "nested too deeply"),
            ("peers: " + String(repeating: "[", count: 100_000), "nesting level"),
            (String(repeating: "#\n", count: 1 << 20), "larger than the limit"),
        ]
        for (text, reason) in files {
            let error = try #require(throws: SettingError.self) { try settings(Data(text.utf8)) }
            #expect("\(error)".contains(reason), "\(error)")
        }
    }

    @Test(arguments: [
        ("name n1", "has no settings"), ("nam: n1", "nam: no setting has this name"),
        ("name: n1\n  listen: x", "is neither YAML nor JSON"),
        ("peers: [[n2]]", "peers: is neither a string nor a list"),
        ("log-level: loud", "'loud' is not one of trace"),
        ("name: “n1”", "name: “n1” has quotes that YAML does not know"),
        ("tls:\n  certs-dir: /certs", "certs-dir: is indented below tls"),
        ("tls: {enabled: true}", "tls: takes one value, not a mapping"),
        ("access-file: [/a]", "access-file: takes one value, not a list"),
        ("certs-dir: []", "certs-dir: takes one value, not a list"),
        ("peers:\n  n2: b:1\n  advertise: a:1", "advertise: is indented below peers"),
        ("peers: n2=a:1 n3=b:1", "peers: invalid address"), ("peers: [n2=a:1, n2=b:1]", "n2 has two addresses"),
        ("wal-data-dir: ~/wal", "wal-data-dir: '~/wal' begins with '~'"),
        ("zone: a\nzone: b", "is neither YAML nor JSON"), ("zone: a\n---\ntls: require", "is neither YAML nor JSON"),
        ("wal-sync-method: fast", "'fast' is not one of"),
    ])
    func `an invalid settings file is rejected with the reason`(text: String, reason: String) throws {
        let flags: [SettingKey: String] = [.name: "n1", .listen: "127.0.0.1:0", .dataDirectory: "/data"]
        let error = try #require(throws: SettingError.self) { try settings(Data(text.utf8), flags: flags) }
        #expect("\(error)".contains(reason), "\(error)")
    }

    @Test(arguments: ["", "~", "null", "NULL # none"])
    func `a key with an empty or null value is unset`(nothing: String) throws {
        func zone(_ value: String) throws -> String {
            try settings(Data("\(Self.text)zone: \(value)\n".utf8)).node.kernel.zone
        }
        #expect(try zone(nothing).isEmpty)
        #expect(try zone("'null'") == "null")
    }

    @Test func `an empty variable is ignored, and whitespace or a CR around a value is trimmed`() throws {
        let settings = try settings(
            Data(Self.text.utf8),
            environment: [
                "FLOTILLA_NAME": "", "FLOTILLA_LOG_LEVEL": "Debug\r",
                "FLOTILLA_PEERS": "n4=127.0.0.1:7404, n5=127.0.0.1:7405\r",
                "FLOTILLA_DISK_STALL_LIMIT_SECONDS": " 2",
            ])
        #expect(settings.node.name.description == "n1")
        #expect(settings.logLevel == .debug)
        #expect(settings.node.peers.map(\.name.description) == ["n4", "n5"])
        #expect(settings.node.kernel.diskStallLimit == .seconds(2))
        #expect(try self.settings(Data(Self.text.utf8), environment: ["FLOTILLA_PEERS": ""]).node.peers.isEmpty)
    }

    @Test(arguments: ["~/flotilla", "$HOME/flotilla", "\"/data\"", "/data\r"])
    func `a data directory with an unexpanded variable, quotes or a CR is rejected`(path: String) throws {
        let error = try #require(throws: SettingError.self) {
            try settings(Data(Self.text.utf8), environment: ["FLOTILLA_DATA_DIR": path])
        }
        #expect(error.key == "data-dir")
    }

    @Test func `spaces around an equals sign are not part of the name or value`() throws {
        let text = "peers: n2 = a:1\ncluster-settings: ['jobs : log-tail-entries = 7']"
        let node = try settings(Data(text.utf8), flags: [.name: "n1", .listen: "a:2", .dataDirectory: "/data"]).node
        #expect(node.peers.map { "\($0.name)=\($0.address)" } == ["n2=a:1"])
        #expect(node.kernel.clusters["jobs"]?.logTail == 7)
    }

    @Test func `settings that have no effect get a note`() throws {
        let flags: [SettingKey: String] = [
            .clusterSettings: "*-jobs:log-tail-entries=7,jobs-*:log-tail-entries=7"
        ]
        let notes = try NodeSettings.notes(on: SettingLayers(flags: flags, environment: [:], file: nil))
        #expect(notes.map { $0.prefix(9) } == ["cluster-s"])
    }
}
