import Flotilla
import FlotillaAccess
import FlotillaSecurity
import FlotillaServing
import Foundation
import Logging
import ServiceLifecycle
import Synchronization

/// Holds the TLS certificates and the access rules for etcd clients, and reloads their files on change without a
/// restart.
final class GatewaySecurity: Service {
    private enum Source {
        case fleet(WatchedFiles<CertificateFiles, Credentials>)
        case own(WatchedFiles<PortCredentials.Files, PortCredentials>)
    }

    /// The ALPN protocols in order of preference. HTTP/2 comes first, because a proxy that offers both protocols
    /// forwards all requests in the chosen protocol, and gRPC needs HTTP/2.
    private static let protocols = ["h2", "http/1.1"]

    private let source: Source
    private let clients: ClientSecurity
    /// The gateway's certificate for the nodes at startup, with the CAs that the nodes trust.
    private let fleet: Credentials?
    private let accessFile: WatchedFiles<SecurityFile, AccessFile>?
    private let current: Mutex<PortTLS>
    /// The access file, and a cache of each client's permissions. Every call checks permissions, and the file can have
    /// a line for each of many tenants.
    private let rights: Mutex<(file: AccessFile?, grants: [CertifiedName: Grants])>
    private let logger: Logger

    /// Loads the certificates and the access file that the settings name.
    ///
    /// - Returns: `nil` if the client ports do not use TLS.
    init?(_ settings: GatewaySettings, logger: Logger) async throws {
        var fleet: (files: WatchedFiles<CertificateFiles, Credentials>, first: Credentials)?
        // Load `certs-dir` even if the client ports do not use it, so that invalid files stop the startup. The stores
        // would otherwise read the files only when they connect.
        if let directory = settings.certsDirectory {
            fleet = try await ServiceSettingError.attributing(to: "certs-dir") {
                try await WatchedFiles.certificates(in: directory)
            }
        }
        let credentials: PortCredentials
        switch (settings.clients.certificates, fleet) {
        case (.own(let certificate, let key, let authorities), _):
            let own = try await ServiceSettingError.attributing(to: "cert-file, key-file or trusted-ca-file") {
                try await WatchedFiles.port(certificate: certificate, key: key, authorities: authorities)
            }
            (source, credentials) = (.own(own.0), own.1)
        case (.ofFleet, let fleet?):
            credentials = try await ServiceSettingError.attributing(to: "certs-dir") {
                try await PortCredentials(fleet.first)
            }
            source = .fleet(fleet.files)
        default: return nil
        }
        let tls = try Self.tls(credentials, settings.clients, fleet: fleet?.first)
        var access: (files: WatchedFiles<SecurityFile, AccessFile>, first: AccessFile)?
        if let path = settings.clients.accessFile {
            access = try await ServiceSettingError.attributing(to: "access-file") {
                try await WatchedFiles.access(path)
            }
        }
        (clients, self.fleet, accessFile, self.logger) = (settings.clients, fleet?.first, access?.files, logger)
        current = Mutex(tls)
        rights = Mutex((access?.first, [:]))
        if let complaint = credentials.complaint { logger.error("\(complaint)") }
    }

    /// Throws if the gateway would give its own permissions to certificates that the nodes block or restrict.
    private static func tls(
        _ credentials: PortCredentials, _ clients: ClientSecurity, fleet: Credentials?
    ) throws -> PortTLS {
        if clients.accessFile == nil, let fleet, credentials.admitsClients(of: fleet) {
            throw ServiceSettingError(
                "access-file",
                """
                it is required, because clients use the nodes' CA. Without it, a certificate that the nodes block could \
                read and write all keys. Use the nodes' access file, or a file that lists the etcd clients
                """)
        }
        return try PortTLS(credentials, oldest: clients.oldestVersion, protocols: protocols)
    }

    var tls: PortTLS { current.withLock { $0 } }

    /// Returns the permissions of the client with the given certificate name, or `nil` if there is no access file.
    func grants(to name: CertifiedName) -> Grants? {
        rights.withLock { rights in
            if let known = rights.grants[name] { return known }
            if rights.grants.count >= 10_000 { rights.grants = [:] }
            rights.grants[name] = rights.file?.grants(to: name)
            return rights.grants[name]
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            async let access: Void = followAccessFile()
            await followCertificates()
            await access
        }
    }

    private func followCertificates() async {
        switch source {
        case .fleet(let files): await files.follow { result in await renew { try await PortCredentials(result.get()) } }
        case .own(let files): await files.follow { result in await renew { try result.get() } }
        }
    }

    private func renew(with credentials: () async throws -> PortCredentials) async {
        do {
            let new = try Self.tls(await credentials(), clients, fleet: fleet)
            current.withLock { $0 = new }
            logger.info("the certificates of the clients' ports were read again")
        } catch { logger.error("the certificates from before stay in use for clients: \(error)") }
    }

    private func followAccessFile() async {
        await accessFile?.follow { result in
            switch result {
            case .success(let file): rights.withLock { $0 = (file, [:]) }
            case .failure(let error): logger.error("access-file: the rights from before stay in force: \(error)")
            }
        }
    }
}
