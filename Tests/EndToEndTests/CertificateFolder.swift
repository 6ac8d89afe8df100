import FlotillaClient
import FlotillaSecurity
import FlotillaWire
import Foundation

/// A temporary directory with certificates for three nodes and two clients, created with `flotilla certs create`.
struct CertificateFolder {
    let path: String

    static func with(_ body: (CertificateFolder) async throws -> Void) async throws {
        let folder = CertificateFolder(path: NSTemporaryDirectory() + "flotilla-certs-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(atPath: folder.path) }
        try await folder.create()
        try await body(folder)
    }

    /// Creates the certificates, or renews those that need renewal.
    func create() async throws {
        let arguments = ["certs", "create", path, "--node", "n1,n2,n3", "--client", "app,ops"]
        let made = try await run("flotilla", arguments)
        guard made.status == 0 else { throw EndToEndError("no certificates: \(made.error)") }
    }

    /// Returns the certificate directory of a node or a client, such as `client/app`.
    func directory(_ name: String) -> String { "\(path)/\(name)" }

    /// Returns the options that make a node use its certificate.
    func flags(_ node: String) -> [String] { ["--certs-dir", directory("node/\(node)")] }

    /// Connects a client with the certificate of that name.
    func client(_ name: String, to endpoints: [NodeAddress]) async throws -> FlotillaClient {
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(30)
        configuration.certsDirectory = directory("client/\(name)")
        return try await FlotillaClient.connect(to: endpoints, configuration: configuration)
    }

    /// Writes `text` atomically to a file in the directory.
    func put(_ text: String, _ file: String) throws {
        try text.write(toFile: "\(path)/\(file)", atomically: true, encoding: .utf8)
    }

    func text(_ file: String) throws -> String { try String(contentsOfFile: "\(path)/\(file)", encoding: .utf8) }

    /// Gives client `app` a certificate that expires after some seconds.
    func shorten(seconds: Double) throws {
        let authority = try CertificateAuthority(
            certificate: Credentials.certificates(SecurityFile("\(path)/authority/ca.crt"))[0],
            key: Credentials.key(SecurityFile("\(path)/authority/ca.key")).key)
        let start = Date(timeIntervalSinceNow: seconds - 86_400)
        try authority.issue(CertifiedName("client/app"), hosts: [], days: 1, at: start)
            .write(to: directory("client/app"), authorities: text("authority/ca.crt"))
    }

    // MARK: openssl

    /// The error that a node sends in response to an invalid frame. Receiving it proves that the node accepted the TLS
    /// connection.
    static let answer = "a frame of 4294967295 bytes, the limit is 4096"

    /// Connects to a node with `openssl s_client`, and sends an invalid frame.
    ///
    /// - Parameter name: the owner of the certificate to present; `nil` for no certificate.
    /// - Returns: the output of `openssl` until the node closes the connection.
    func openssl(_ name: String?, to node: NodeProcess, _ options: String = "") async throws -> String {
        let files = directory(name ?? "client/app")
        let own = name == nil ? "" : "-cert '\(files)/tls.crt' -key '\(files)/tls.key'"
        let command =
            "printf '\\377\\377\\377\\377\\0\\0\\0\\0' | openssl s_client -connect 127.0.0.1:\(node.port) -ign_eof "
            + "-CAfile '\(files)/ca.crt' \(own) \(options) 2>&1 | tr -cd '[:print:]\\n'"
        return try await run("/bin/sh", ["-c", command]).output
    }
}
