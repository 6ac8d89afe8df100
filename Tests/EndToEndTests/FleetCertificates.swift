import Foundation
import Testing

/// The certificates of a fleet, and an access file that gives each program the right that docs/operate/security.md gives it, and no
/// other. Programs that a test starts find theirs in their environment.
///
/// Fleets of tests with the trait `.certificates` have them. `FLOTILLA_TEST_CERTS=1` gives them to the fleets of all tests.
struct FleetCertificates {
    /// Who connects to nodes.
    enum Client: String, CaseIterable {
        case app, archiver, exporter, ops
    }

    static let areForAll = ProcessInfo.processInfo.environment["FLOTILLA_TEST_CERTS"] == "1"
    /// Whether fleets that are started get certificates.
    @TaskLocal static var areWanted = areForAll
    /// Those of the fleet that the test has; `nil` if it does without.
    @TaskLocal static var current: FleetCertificates?

    /// The clusters of the tests' applications. With `*` these would have a right to the nodes, too.
    private static let applications = ["jobs", "kv", "locks", "queue", "words"]

    private let path: String

    /// Makes the certificates in a directory.
    init(for nodes: [String], in directory: URL) async throws {
        path = directory.appending(path: "certs").path(percentEncoded: false)
        let clients = Client.allCases.map(\.rawValue).joined(separator: ",")
        let made = try await run(
            "flotilla", ["certs", "create", path, "--node", nodes.joined(separator: ","), "--client", clients])
        guard made.status == 0 else { throw EndToEndError("no certificates: \(made.error)") }
        let lines =
            ["client/exporter observe *", "client/archiver archive *", "client/ops admin *"]
            + Self.applications.map { "client/app write \($0)" }
        try lines.joined(separator: "\n").write(toFile: "\(path)/access", atomically: true, encoding: .utf8)
    }

    /// The directory with a client's certificate.
    func directory(_ client: Client) -> String { "\(path)/client/\(client)" }

    /// The variables of a node, as `env` takes them.
    func variables(ofNode name: String) -> [String] {
        ["FLOTILLA_CERTS_DIR=\(path)/node/\(name)", "FLOTILLA_ACCESS_FILE=\(path)/access"]
    }

    /// The environment of a program that is no node; `nil` for that of the test.
    static func environment(of program: String, _ arguments: [String]) -> [String: String]? {
        guard let current else { return nil }
        let client: Client =
            switch program {
            case "flotilla-archiver" where arguments.first == "run": .archiver
            case "flotilla-exporter": .exporter
            case "LockWorker",
                "Jobs" where !arguments.contains("start"):
                .app
            // People, who also restore clusters, and start them for applications.
            default: .ops
            }
        let directory = current.directory(client)
        let authority = "\(directory)/ca.crt"
        // The last two are for curl and Prometheus, which ask for pages.
        return ProcessInfo.processInfo.environment.merging([
            "FLOTILLA_CERTS_DIR": directory, "CURL_CA_BUNDLE": authority, "SSL_CERT_FILE": authority,
        ]) { $1 }
    }

    /// Where the pages are that a program serves on a port of this host.
    static func page(on port: UInt16) -> (scheme: String, address: String) {
        current == nil ? ("http", "127.0.0.1:\(port)") : ("https", "localhost:\(port)")
    }
}

/// Gives certificates to the fleets of a test.
struct CertificatesTrait: TestTrait, TestScoping {
    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        try await FleetCertificates.$areWanted.withValue(true) { try await function() }
    }
}

extension Trait where Self == CertificatesTrait {
    /// The test's fleets have certificates in every run.
    static var certificates: Self { Self() }
}

extension Trait where Self == ConditionTrait {
    /// Leaves a test out where all others have certificates.
    static func withoutCertificates(_ reason: Comment) -> Self { .disabled(if: FleetCertificates.areForAll, reason) }
}
