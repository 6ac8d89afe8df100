import FlotillaSecurity
import Foundation
import Logging
import ServiceLifecycle

/// Protects web pages with a TLS certificate and an optional password. Changed files take effect without a restart.
package struct WebSecurity: Service {
    let certificates: PageCertificates
    /// The middleware that checks the password; `nil` if no password is required.
    let gate: PasswordGate?
    private let credentials: Credentials
    private let certificateFiles: WatchedFiles<CertificateFiles, Credentials>
    private let passwordFile: WatchedFiles<SecurityFile, PagePassword>?
    private let pause: Duration
    private let logger: Logger

    /// Loads the certificate and the password that the settings `certs-dir` and `web-password-file` refer to.
    ///
    /// - Parameter pause: the interval at which the files are checked for changes.
    /// - Returns: `nil` if `certsDirectory` is `nil`. The pages are then served without TLS or authentication.
    package static func open(
        certsDirectory: String?, passwordFile: String?, lookingEvery pause: Duration = .seconds(10), logger: Logger
    ) async throws(ServiceSettingError) -> WebSecurity? {
        guard let certsDirectory else {
            guard passwordFile == nil else {
                throw ServiceSettingError(
                    "web-password-file", "it needs certs-dir: passwords are not sent over plain connections")
            }
            return nil
        }
        return try await WebSecurity(certsDirectory, passwordFile, pause, logger)
    }

    private init(
        _ directory: String, _ password: String?, _ pause: Duration, _ logger: Logger
    ) async throws(ServiceSettingError) {
        do {
            (certificateFiles, credentials) = try await WatchedFiles.certificates(in: directory)
            certificates = try await PageCertificates(credentials)
        } catch { throw ServiceSettingError("certs-dir", "\(error)") }
        if let password {
            do {
                let (file, first) = try await WatchedFiles.password(password)
                (passwordFile, gate) = (file, PasswordGate(first))
            } catch { throw ServiceSettingError("web-password-file", "\(error)") }
        } else {
            (passwordFile, gate) = (nil, nil)
        }
        self.pause = pause
        self.logger = logger
    }

    /// Watches the files for changes until the service shuts down.
    package func run() async throws {
        if let complaint = credentials.complaint(at: .now) { logger.error("\(complaint)") }
        if let complaint = PageCertificates.complaint(about: credentials) { logger.error("\(complaint)") }
        await cancelWhenGracefulShutdown {
            async let password: Void = followPassword()
            await followCertificates()
            await password
        }
    }

    private func followCertificates() async {
        await certificateFiles.follow(every: pause, settling: min(pause, .seconds(1))) { result in
            do {
                try await certificates.use(try result.get())
            } catch { logger.error("certs-dir: the pages keep the certificate from before: \(error)") }
        }
    }

    private func followPassword() async {
        await passwordFile?.follow(every: pause, settling: min(pause, .seconds(1))) { result in
            do { gate?.use(try result.get()) } catch {
                logger.error("web-password-file: the password from before stays in use: \(error)")
            }
        }
    }
}
