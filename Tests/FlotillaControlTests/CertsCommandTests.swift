import FlotillaSecurity
import FlotillaWire
import Foundation
import TestSupport
import Testing
import X509

@Suite(.realTime, .serialized) struct CertsCommandTests {
    /// The path of a temporary directory that does not exist yet. The directory is deleted when this object is
    /// deinitialized.
    private final class Folder: Sendable {
        let path = FileManager.default.temporaryDirectory.appendingPathComponent(
            "flotilla-certs-\(UInt64.random(in: 0...UInt64.max))"
        ).path
        deinit { try? FileManager.default.removeItem(atPath: path) }

        func content(_ file: String) throws -> Data { try Data(contentsOf: URL(fileURLWithPath: "\(path)/\(file)")) }

        func put(_ data: Data, _ file: String) throws { try data.write(to: URL(fileURLWithPath: "\(path)/\(file)")) }

        /// Returns a new CA certificate with the same name and key as the existing authority, which expires in `days`
        /// days.
        func twinOfAuthority(days: Double, with more: Certificate.Extensions = Certificate.Extensions()) throws -> Data
        {
            let key = try Credentials.key(SecurityFile("\(path)/authority/ca.key")).key
            let own = try #require(try Credentials.certificates(SecurityFile("\(path)/authority/ca.crt")).first)
            let twin = try Certificate(
                version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
                notValidBefore: Date(timeIntervalSinceNow: -9 * 86_400),
                notValidAfter: Date(timeIntervalSinceNow: days * 86_400),
                issuer: own.subject, subject: own.subject,
                extensions: Certificate.Extensions(Array(own.extensions) + more), issuerPrivateKey: key)
            return Data(try twin.pem.utf8)
        }

        func permissions(_ file: String) -> UInt32 {
            let attributes = try? FileManager.default.attributesOfItem(atPath: "\(path)/\(file)")
            return (attributes?[.posixPermissions] as? NSNumber)?.uint32Value ?? 0
        }
    }

    private struct Shown: Decodable {
        var folder: String
        var name: String?
        var hosts: [String]
        var problem: String?
    }

    @Test func `certs create makes an authority and a certificate directory for each name`() async throws {
        let folder = Folder()
        let ran = await flotilla("certs", "create", folder.path, "--node", "n1,n2", "--client", "my app")
        #expect(ran.exitCode == 0, "\(ran.errors)")
        let lines = ran.output.split(separator: "\n").map { $0.replacing(folder.path, with: "certs") }
        #expect(lines.count == 3 && lines[2].hasPrefix("made certs/client/my app, valid until "), "\(lines)")
        #expect(ran.errors.contains("keep it off the nodes"))
        for (path, name) in [("node/n1", "node/n1"), ("node/n2", "node/n2"), ("client/my app", "client/my%20app")] {
            let files = try CertificateFiles(in: "\(folder.path)/\(path)")
            let credentials = try await Credentials(files, of: CertifiedName(name))
            #expect((364...365).contains(Int(credentials.expiry.timeIntervalSinceNow / 86_400)))
            #expect(folder.permissions("\(path)/tls.key") == 0o600)
        }
        #expect(folder.permissions("authority") == 0o700)
        #expect(folder.permissions("authority/ca.key") == 0o600)
    }

    @Test func `spaces around the names in a list are trimmed`() async throws {
        let folder = Folder()
        let ran = await flotilla("certs", "create", folder.path, "--node", "n1, n2", "--client", " my app ")
        #expect(ran.exitCode == 0, "\(ran.errors)")
        for path in ["node/n1", "node/n2", "client/my app"] { #expect(folder.permissions("\(path)/tls.key") == 0o600) }
    }

    @Test func `certs create reports why a directory can't be created`() async throws {
        let folder = Folder()
        #expect(FileManager.default.createFile(atPath: folder.path, contents: nil))
        let ran = await flotilla("certs", "create", folder.path, "--node", "n1")
        #expect(ran.exitCode == 2)
        #expect(ran.errors == "flotilla: \(folder.path)/authority can't be created: Not a directory\n")
    }

    @Test func `an unusable certificate directory is a usage error before any request is sent`() async throws {
        let folder = Folder()
        let missing = "certs-dir: \(folder.path)/ca.crt is missing"
        let told = await flotilla("--certs-dir", folder.path, "overview")
        #expect(told.exitCode == 2 && told.errors.contains(missing), "\(told.errors)")
        let found = await flotilla("overview", environment: ["FLOTILLA_CERTS_DIR": folder.path])
        #expect(found.exitCode == 2 && found.errors.contains(missing), "\(found.errors)")
    }

    @Test func `repeating certs create keeps fresh certificates and renews the others`() async throws {
        let folder = Folder()
        let create = ["certs", "create", folder.path, "--node", "n1,n2"]
        #expect(await flotilla(create).exitCode == 0)
        let before = try folder.content("node/n2/tls.crt")
        // Replace the certificate of n1 with one that has used up more than two thirds of its lifetime.
        let key = try Credentials.key(SecurityFile("\(folder.path)/authority/ca.key")).key
        let signer = try #require(try Credentials.certificates(SecurityFile("\(folder.path)/authority/ca.crt")).first)
        let authority = CertificateAuthority(certificate: signer, key: key)
        let start = Date(timeIntervalSinceNow: -7 * 86_400)
        let text = String(decoding: try folder.content("authority/ca.crt"), as: UTF8.self)
        let hosts = ["n1", "localhost"].compactMap { GeneralName(host: $0) }
        try authority.issue(CertifiedName("node/n1"), hosts: hosts, days: 10, at: start)
            .write(to: "\(folder.path)/node/n1", authorities: text)

        let ran = await flotilla(create)
        #expect(ran.exitCode == 0 && ran.errors.isEmpty, "\(ran.errors)")
        let words = ran.output.split(separator: "\n").map { $0.prefix(4) }
        #expect(words == ["made", "kept"])
        #expect(try folder.content("node/n2/tls.crt") == before)
        #expect(await flotilla(create).output.split(separator: "\n").allSatisfy { $0.hasPrefix("kept") })
    }

    @Test func `a renewed private key keeps its group read permission`() async throws {
        let folder = Folder()
        let create = ["certs", "create", folder.path, "--client", "app"]
        #expect(await flotilla(create).exitCode == 0)
        #expect(chmod("\(folder.path)/client/app/tls.key", 0o640) == 0)
        try FileManager.default.removeItem(atPath: "\(folder.path)/client/app/tls.crt")
        #expect(await flotilla(create).output.hasPrefix("made"))
        #expect(folder.permissions("client/app/tls.key") == 0o640)
    }

    @Test func `a renewed certificate keeps its earlier hosts and has no duplicates`() async throws {
        let folder = Folder()
        let create = ["certs", "create", folder.path, "--client", "exporter"]
        #expect(await flotilla(create + ["--host", "10.0.0.7,metrics.example.org"]).exitCode == 0)
        func hosts() async throws -> [String] {
            let shown: [Shown] = try await flotilla("certs", "show", folder.path, "--output", "json").json()
            return shown.flatMap(\.hosts).sorted()
        }
        let all = ["10.0.0.7", "exporter", "localhost", "metrics.example.org"]
        #expect(try await hosts() == all)
        #expect(await flotilla(create).output.hasPrefix("kept"))
        #expect(await flotilla(create + ["--host", "::1"]).output.hasPrefix("made"))
        #expect(try await hosts() == ["10.0.0.7", "::1"] + all.dropFirst())
    }

    @Test func `certificates are reissued once a new authority's key replaces the old key`() async throws {
        let (folder, other) = (Folder(), Folder())
        let create = ["certs", "create", folder.path, "--node", "n1"]
        #expect(await flotilla(create).exitCode == 0)
        #expect(await flotilla("certs", "create", other.path, "--node", "n1").exitCode == 0)
        let both = try folder.content("authority/ca.crt") + other.content("authority/ca.crt")
        try both.write(to: URL(fileURLWithPath: "\(folder.path)/authority/ca.crt"))
        #expect(await flotilla(create).output.hasPrefix("kept"))
        #expect(try folder.content("node/n1/ca.crt") == both)
        try other.content("authority/ca.key").write(to: URL(fileURLWithPath: "\(folder.path)/authority/ca.key"))
        #expect(await flotilla(create).output.hasPrefix("made"))
        #expect(await flotilla("certs", "show", folder.path).exitCode == 0)
    }

    @Test func `a certificate that is skipped during a CA rotation is reported at each step`() async throws {
        let (folder, other) = (Folder(), Folder())
        let create = ["certs", "create", folder.path, "--node", "n1"]
        #expect(await flotilla(create + ["--client", "app2"]).exitCode == 0)
        #expect(await flotilla(create).errors.isEmpty)
        #expect(await flotilla("certs", "create", other.path, "--node", "n1").exitCode == 0)
        let new = try other.content("authority/ca.crt")
        for (file, content, need) in [
            ("ca.crt", try folder.content("authority/ca.crt") + new, "its ca.crt lacks the authority"),
            ("ca.key", try other.content("authority/ca.key"), "its ca.crt lacks the authority"),
            ("ca.crt", new, "is from an authority that is not in \(folder.path)/authority/ca.crt"),
        ] {
            try folder.put(content, "authority/\(file)")
            let ran = await flotilla(create)
            #expect(
                ran.exitCode == 0 && ran.errors.hasPrefix("flotilla: \(folder.path)/client/app2 was not updated"),
                "\(ran)")
            #expect(ran.errors.contains(need), "\(ran)")
            for path in [folder.path, "\(folder.path)/client/app2"] {
                let shown = await flotilla("certs", "show", path)
                #expect(shown.exitCode == 1 && shown.output.contains(need), "\(shown)")
            }
        }
        #expect(await flotilla(create + ["--client", "app2"]).errors.isEmpty)
        #expect(await flotilla("certs", "show", folder.path).exitCode == 0)
    }

    @Test func `an authority that expires first is reported, and its renewed certificate is preferred`() async throws {
        let folder = Folder()
        let create = ["certs", "create", folder.path, "--node", "n1"]
        #expect(await flotilla(create).exitCode == 0)
        let (long, end) = (try folder.content("authority/ca.crt"), Date(timeIntervalSinceNow: 5 * 86_400))
        try folder.put(folder.twinOfAuthority(days: 5), "authority/ca.crt")
        #expect(await flotilla(create).output.hasSuffix("valid until \(end.day)\n"))
        let shown = await flotilla("certs", "show", folder.path)
        #expect(shown.output.contains("valid until \(end.day), when the authority 'CN=Flotilla authority "), "\(shown)")
        try folder.put(folder.twinOfAuthority(days: -1) + long, "authority/ca.crt")
        #expect(await flotilla(create + ["--node", "n2"]).exitCode == 0)
        let after = await flotilla("certs", "show", folder.path)
        #expect(after.exitCode == 0 && after.output.split(separator: "\n").count == 2 && !after.output.contains("when"))
    }

    @Test func `unusable new certificate files do not replace the existing files`() async throws {
        let folder = Folder()
        let create = ["certs", "create", folder.path, "--node", "n1"]
        #expect(await flotilla(create).exitCode == 0)
        let before = try ["ca.crt", "tls.crt"].map { try folder.content("node/n1/\($0)") }
        let limit = try Certificate.Extensions { NameConstraints(permittedSubtrees: [.rfc822Name("example.org")]) }
        try folder.put(folder.twinOfAuthority(days: 50, with: limit), "authority/ca.crt")
        let ran = await flotilla(create)
        #expect(ran.exitCode == 1 && ran.errors.contains("has name constraints"), "\(ran)")
        #expect(try ["ca.crt", "tls.crt"].map { try folder.content("node/n1/\($0)") } == before)
    }

    @Test func `certs show reports an unusable certificate and exits with status 1`() async throws {
        let folder = Folder()
        #expect(await flotilla("certs", "create", folder.path, "--node", "n1,n2").exitCode == 0)
        #expect(await flotilla("certs", "show", folder.path).exitCode == 0)
        try FileManager.default.removeItem(atPath: "\(folder.path)/node/n1/tls.key")
        let ran = await flotilla("certs", "show", folder.path)
        #expect(ran.exitCode == 1)
        #expect(ran.errors == "flotilla: 1 of 2 certificates can't be used as they are\n")
        let lines = ran.output.split(separator: "\n")
        #expect(lines.count == 2 && lines[0].hasSuffix("\tproblem: \(folder.path)/node/n1/tls.key is missing"))
        #expect(lines[0].contains("\tnode/n1\tvalid until ") && !lines[1].contains("problem"))
        #expect(await flotilla("certs", "show", "\(folder.path)/node/n2").exitCode == 0)
    }

    @Test(arguments: [
        ["certs"], ["certs", "create"], ["certs", "create", "x"], ["certs", "create", "", "--node", "n1"],
        ["certs", "create", "x", "--node", "a=b"], ["certs", "create", "x", "--client", ".."],
        ["certs", "create", "x", "--node", "n1", "--days", "0"],
        ["certs", "create", "x", "--node", "n1", "--host", "ä"],
        ["certs", "create", "~/x", "--node", "n1"], ["certs", "show"],
        ["certs", "show", "/there/is/no/such/directory"],
    ])
    func `invalid arguments exit with status 2 and create no files`(arguments: [String]) async {
        let ran = await flotilla(arguments)
        #expect(ran.exitCode == 2)
        #expect(ran.output.isEmpty && !ran.errors.isEmpty)
        #expect(!FileManager.default.fileExists(atPath: "x"))
    }
}
