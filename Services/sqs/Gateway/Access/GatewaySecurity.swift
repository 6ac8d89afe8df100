import FlotillaSecurity
import FlotillaServing
import Logging
import ServiceLifecycle
import Synchronization

/// Holds the access keys and the certificate of the client port, and reloads their files when they change.
final class GatewaySecurity: Service {
    private let keysFile: WatchedFiles<SecurityFile, AccessKeys>?
    private let certificateFiles: WatchedFiles<PortCredentials.Files, PortCredentials>?
    private let current: Mutex<(keys: AccessKeys?, tls: PortTLS?)>
    private let logger: Logger

    init(_ settings: GatewaySettings, logger: Logger) async throws {
        // The clients of the nodes would read these files only when they connect.
        if let directory = settings.certsDirectory {
            _ = try await ServiceSettingError.attributing(to: "certs-dir") {
                try await WatchedFiles.certificates(in: directory)
            }
        }
        var keys: (file: WatchedFiles<SecurityFile, AccessKeys>, first: AccessKeys)?
        if let path = settings.keysFile {
            keys = try await ServiceSettingError.attributing(to: "access-keys-file") {
                try await AccessKeys.watch(path)
            }
        }
        var port: (files: WatchedFiles<PortCredentials.Files, PortCredentials>, first: PortCredentials)?
        if let (certificate, key) = settings.tls {
            port = try await ServiceSettingError.attributing(to: "cert-file, key-file or certs-dir") {
                try await WatchedFiles.port(certificate: certificate, key: key, authorities: nil)
            }
        }
        if let complaint = port?.first.complaint { logger.error("\(complaint)") }
        current = Mutex((keys?.first, try port.map { try Self.tls(with: $0.first) }))
        (keysFile, certificateFiles, self.logger) = (keys?.file, port?.files, logger)
    }

    private static func tls(with credentials: PortCredentials) throws -> PortTLS {
        try PortTLS(credentials, oldest: .tls12, protocols: ["http/1.1"])
    }

    /// The access keys, or `nil` if the gateway accepts any credentials.
    var keys: AccessKeys? { current.withLock { $0.keys } }
    var tls: PortTLS? { current.withLock { $0.tls } }

    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            async let keys: Void = followKeys()
            await followCertificate()
            await keys
        }
        // Without files to follow, wait here, because a service that ends stops the program. Cancellation is no error.
        try? await gracefulShutdown()
    }

    private func followKeys() async {
        await keysFile?.follow(every: .seconds(1)) { result in
            switch result {
            case .success(let keys):
                current.withLock { $0.keys = keys }
                logger.info("the access keys were reloaded")
            case .failure(let error): logger.error("access-keys-file: the previous keys stay in use: \(error)")
            }
        }
    }

    private func followCertificate() async {
        await certificateFiles?.follow { result in
            do {
                let tls = try Self.tls(with: result.get())
                current.withLock { $0.tls = tls }
                logger.info("the certificate of the client port was reloaded")
            } catch { logger.error("the previous certificate of the client port stays in use: \(error)") }
        }
    }
}
