import Flotilla
import FlotillaAccess
import FlotillaSecurity
import FlotillaServing
import Foundation
import Logging
import ServiceLifecycle
import Synchronization

/// The certificates and rights towards etcd's clients. Changed files take effect without a restart.
final class GatewaySecurity: Service {
    private let certificateFiles: WatchedFiles<CertificateFiles, Credentials>
    private let accessFile: WatchedFiles<SecurityFile, AccessFile>?
    private let settings: Mutex<TLSSettings>
    /// The grants are kept, because each call needs them, and the file may have a line for each of many tenants.
    private let rights: Mutex<(file: AccessFile?, grants: [CertifiedName: Grants])>
    private let logger: Logger

    init(certsDirectory: String, accessFile path: String?, logger: Logger) async throws {
        let (files, credentials) = try await Self.reading("certs-dir") {
            try await WatchedFiles.certificates(in: certsDirectory)
        }
        let tls = try await Self.reading("certs-dir") { try await Self.tls(with: credentials) }
        var access: (files: WatchedFiles<SecurityFile, AccessFile>, first: AccessFile)?
        if let path { access = try await Self.reading("access-file") { try await WatchedFiles.access(path) } }
        (certificateFiles, accessFile, self.logger) = (files, access?.files, logger)
        settings = Mutex(tls)
        rights = Mutex((access?.first, [:]))
        if let complaint = credentials.complaint(at: .now) { logger.error("\(complaint)") }
    }

    private static func reading<Value>(_ setting: String, _ read: () async throws -> Value) async throws -> Value {
        do { return try await read() } catch { throw ServiceSettingError(setting, "\(error)") }
    }

    private static func tls(with credentials: Credentials) async throws -> TLSSettings {
        // This refuses a certificate that is not made for servers.
        _ = try await PageCertificates(credentials)
        // Clients of gRPC offer only HTTP/2. Those that offer both want JSON or a page.
        return try TLSSettings(credentials, protocols: ["http/1.1", "h2"])
    }

    var tls: TLSSettings { settings.withLock { $0 } }

    /// `nil` without an access file.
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
        await certificateFiles.follow { result in
            do {
                let new = try await Self.tls(with: result.get())
                settings.withLock { $0 = new }
            } catch { logger.error("certs-dir: the certificate from before stays in use: \(error)") }
        }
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
