import ArgumentParser
import FlotillaCommandLine
import FlotillaSecurity
import FlotillaText
import FlotillaWire
import Foundation
import X509

struct CertsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "certs", abstract: "Creates and inspects TLS certificates for nodes and clients.",
        subcommands: [Create.self, Show.self])

    struct Create: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Creates certificates, and a certificate authority (CA) if none exists.",
            discussion: """
                Each certificate gets its own directory, DIR/node/NAME or DIR/client/NAME, which you can pass to \
                --certs-dir. To renew certificates, run the same command again: it keeps those with more than a third \
                of their lifetime left and replaces the others. Certificates that you do not name are left unchanged, \
                with a warning if they need attention.

                Anyone who can read DIR/authority can issue a certificate for any name, so do not copy that directory \
                to the nodes.
                """)

        @Argument(help: ArgumentHelp("The directory that holds the CA and the certificates.", valueName: "dir"))
        var directory: String
        @Option(help: ArgumentHelp("The nodes to create certificates for.", valueName: "n1,n2,n3"))
        var node: [String] = []
        @Option(help: ArgumentHelp("The clients to create certificates for.", valueName: "app,ops"))
        var client: [String] = []
        @Option(
            help: ArgumentHelp(
                "Additional host names and IP addresses that the certificates are valid for. Each certificate "
                    + "is also valid for localhost and for its own name.",
                valueName: "name,…"))
        var host: [String] = []
        @Option(help: ArgumentHelp("The lifetime of new certificates in days.", valueName: "number")) var days = 365
        @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
        var output: OutputFormat = .text

        func validate() throws {
            do { _ = try TypedText.path(directory) } catch { throw ValidationError("the directory: \(error)") }
            guard (1...3_650).contains(days) else { throw ValidationError("--days must be 1 to 3650") }
            guard try !names().isEmpty else {
                throw ValidationError("specify at least one name with --node or --client")
            }
            _ = try hosts()
        }

        private func names() throws -> [CertifiedName] {
            do {
                let nodes = try Self.list(node).map { CertifiedName.node(try NodeName($0)) }
                return nodes + (try Self.list(client).map { CertifiedName.client(try ClientName($0)) })
            } catch { throw ValidationError("\(error)") }
        }

        private func hosts() throws -> [GeneralName] {
            try Self.list(host).map { text in
                guard let host = GeneralName(host: text) else {
                    throw ValidationError("--host: '\(text)' is not a valid host name or IP address")
                }
                return host
            }
        }

        /// Splits comma-separated lists, and trims the spaces around each name.
        private static func list(_ texts: [String]) -> [String] {
            texts.flatMap { $0.split(separator: ",") }.map { $0.trimmingCharacters(in: .whitespaces) }
        }

        func execute(_ context: ControlContext) async throws {
            let folder = CertificateFolder(path: directory)
            let authority = try folder.authority()
            let hosts = [.dnsName("localhost")] + (try hosts())
            var provided: [CertificateFolder.Provided] = []
            for name in try names() {
                let own = GeneralName(host: name.name).map { [$0] } ?? []
                let one = try await folder.provide(name, hosts: own + hosts, days: days, by: authority)
                provided.append(one)
                guard output == .text else { continue }
                context.output.line("\(one.isNew ? "made" : "kept") \(one.folder), valid until \(one.expiry.day)")
            }
            if output == .json { try context.json(provided.map { ProvidedView($0) }) }
            for line in try await folder.leftOut(beside: names(), by: authority) {
                context.errors.line("flotilla: \(line)")
            }
            if authority.isNew {
                context.errors.line(
                    "flotilla: anyone who can read \(directory)/authority can issue certificates: keep it off "
                        + "the nodes")
            }
        }
    }

    struct Show: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Lists certificates and reports their problems.",
            discussion: """
                A certificate is valid until it or a certificate authority in its chain expires. In a directory \
                written by 'certs create', each certificate is also checked against authority/ca.crt. Exits with 1 if \
                any certificate has a problem.
                """)

        @Argument(
            help: ArgumentHelp(
                "A directory written by 'certs create', or the certs-dir of a process.", valueName: "dir"))
        var directory: String
        @Option(help: ArgumentHelp("The output format: text or json.", valueName: "format"))
        var output: OutputFormat = .text

        func execute(_ context: ControlContext) async throws {
            var views: [CertificateView] = []
            let top = CertificateFolder(path: directory)
            let shared = try top.sharedAuthorities()
            for folder in try top.folders() { views.append(await CertificateView(folder, comparedWith: shared)) }
            if output == .json {
                try context.json(views)
            } else {
                for view in views { context.output.line(view.text) }
                for note in views.flatMap({ $0.notes ?? [] }) { context.errors.line("flotilla: \(note)") }
            }
            let count = views.count { $0.problem != nil }
            guard count == 0 else {
                throw ControlFailure(
                    ControlFailure.refused, "\(count) of \(views.count) certificates can't be used as they are",
                    code: .checkFailed)
            }
        }
    }
}
