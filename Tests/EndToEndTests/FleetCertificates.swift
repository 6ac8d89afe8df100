import Foundation
import Testing

/// The certificates of a test fleet, and an access file that gives each program exactly the permission that
/// `docs/operate/security.md` recommends. Programs that a test starts get their certificate through environment
/// variables.
///
/// Tests with the trait `.certificates` use certificates. `FLOTILLA_TEST_CERTS=1` enables them for all tests.
struct FleetCertificates {
    /// The kinds of clients, each of which has its own certificate and permissions.
    enum Client: String, CaseIterable {
        case app, archiver, exporter, ops
    }

    static let areForAll = ProcessInfo.processInfo.environment["FLOTILLA_TEST_CERTS"] == "1"
    /// Whether fleets that are started get certificates.
    @TaskLocal static var areWanted = areForAll
    /// The certificates of the current test's fleet; `nil` if the test runs without TLS.
    @TaskLocal static var current: FleetCertificates?

    /// The clusters on which the `app` client has the `write` permission. They are listed by name, because `*` would
    /// also grant a permission on the nodes.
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

    /// Returns a node's environment variables in the form `NAME=VALUE`, as arguments for `env`.
    func variables(ofNode name: String) -> [String] {
        ["FLOTILLA_CERTS_DIR=\(path)/node/\(name)", "FLOTILLA_ACCESS_FILE=\(path)/access"]
    }

    /// Returns the environment of a program other than a node, or `nil` to inherit the test's environment if the fleet
    /// has no certificates.
    static func environment(of program: String, _ arguments: [String]) -> [String: String]? {
        guard let current else { return nil }
        let client: Client =
            switch program {
            case "flotilla-archiver" where arguments.first == "run": .archiver
            case "flotilla-exporter": .exporter
            case "LockWorker",
                "Jobs" where !arguments.contains("start"):
                .app
            // All other programs run as an operator, who also restores clusters and starts them for applications.
            default: .ops
            }
        let directory = current.directory(client)
        let authority = "\(directory)/ca.crt"
        // The last two variables make curl and Prometheus trust the test's authority.
        return ProcessInfo.processInfo.environment.merging([
            "FLOTILLA_CERTS_DIR": directory, "CURL_CA_BUNDLE": authority, "SSL_CERT_FILE": authority,
        ]) { $1 }
    }

    /// Returns the URL scheme and address of the pages that a program serves on a local port.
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
    /// The trait that makes a test's fleets use certificates in every run.
    static var certificates: Self { Self() }
}

extension Trait where Self == ConditionTrait {
    /// Skips a test in runs in which `FLOTILLA_TEST_CERTS=1` gives certificates to all fleets.
    static func withoutCertificates(_ reason: Comment) -> Self { .disabled(if: FleetCertificates.areForAll, reason) }
}
