import FlotillaText
import Foundation
import Testing

/// Tests the warnings about environment variables that have no effect.
@Suite struct VariableReaderTests {
    private static let root = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    @Test func `a misspelt variable, or a variable of another service, produces a warning without its value`() {
        let environment = [
            "FLOTILLA_CERT_DIR": "secret", "FLOTILLA_KEEP": "3", "FLOTILLA_PORT": "7401", "FLOTILLA_EMPTY": "",
            "FLOTILLA_NAME": "n1", "FLOTILLA_ENDPOINTS": "a:1", "flotilla_zone": "a", "HOME": "/",
        ]
        #expect(
            VariableReader.node.notes(on: environment) == [
                "FLOTILLA_CERT_DIR is set, but flotilla-node does not read it; did you mean FLOTILLA_CERTS_DIR?",
                "FLOTILLA_KEEP is set, but flotilla-node does not read it",
                "FLOTILLA_PORT is set, but flotilla-node does not read it",
                "flotilla_zone is set, but flotilla-node does not read it; did you mean FLOTILLA_ZONE?",
            ])
        #expect(VariableReader.commandLine.notes(on: ["FLOTILLA_NAME": "n1", "FLOTILLA_KEEP": "3"]).isEmpty)
    }

    @Test(arguments: VariableReader.allCases)
    func `the variables that Kubernetes sets for services produce no warning`(reader: VariableReader) {
        for service in ["FLOTILLA", "FLOTILLA_EXPORTER", "FLOTILLA_CLIENTS"] {
            let variables = [
                "SERVICE_HOST": "10.0.0.1", "SERVICE_PORT": "7401", "SERVICE_PORT_RAFT": "7401",
                "PORT": "tcp://10.0.0.1:7401", "PORT_7401_TCP": "tcp://10.0.0.1:7401", "PORT_7401_TCP_PORT": "7401",
                "PORT_7401_TCP_PROTO": "tcp", "PORT_7401_TCP_ADDR": "10.0.0.1",
            ]
            for (name, value) in variables { #expect(reader.notes(on: ["\(service)_\(name)": value]).isEmpty) }
        }
    }

    @Test func `every variable in the project's scripts and deployment files is known to VariableReader`() throws {
        let scripts = try ["ops", "Tests/scripts", "Benchmarks/scripts"].flatMap { folder in
            try FileManager.default.subpathsOfDirectory(atPath: Self.root.appending(path: folder).path)
                .map { "\(folder)/\($0)" }
        }
        var variables: Set<String> = []
        for file in scripts + ["Makefile", "docker-compose.yml", "Package.swift"] {
            // Skip directories and images, which cannot be read as text.
            guard let text = try? String(contentsOf: Self.root.appending(path: file), encoding: .utf8) else { continue }
            for rest in text.components(separatedBy: "FLOTILLA_").dropFirst() {
                variables.insert("FLOTILLA_" + rest.prefix { $0.isUppercase || $0.isNumber || $0 == "_" })
            }
        }
        #expect(variables.count > 40)
        for variable in variables.subtracting(["FLOTILLA_"]) {
            let isKnown = VariableReader.allCases.contains { $0.notes(on: [variable: "1"]).isEmpty }
            #expect(isKnown, "\(variable) is missing in VariableReader")
        }
    }

    @Test(arguments: [VariableReader.node, .archiver, .exporter, .gateway, .sqsGateway])
    func `a service's variables match its documented settings`(reader: VariableReader) throws {
        let text = try String(contentsOf: Self.root.appending(path: "docs/reference/settings.md"), encoding: .utf8)
        let sections = text.components(separatedBy: "\n## ")
        let section: String = sections.filter { $0.hasPrefix("\(reader.rawValue)\n") }.joined(separator: "\n")
        let rows = section.components(separatedBy: "\n\n").filter { $0.hasPrefix("| setting |") }
            .flatMap { $0.split(separator: "\n") }
        let settings = rows.flatMap { $0.dropFirst().prefix { $0 != "|" }.matches(of: /`([a-z-]+)`/) }
        let names = Set(settings.map { $0.1.uppercased().replacing("-", with: "_") })
        #expect(names.symmetricDifference(reader.names).subtracting(["CONFIG"]) == [])
    }
}
