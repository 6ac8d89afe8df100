import FlotillaSecurity
import FlotillaWire
import Logging
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The TLS settings loaded from a client's `certsDirectory`, and the watcher that reloads the files when they change.
struct ClientCertificates: Sendable {
    let settings: TLSSettings
    private let files: WatchedFiles<CertificateFiles, Credentials>

    /// Loads and validates the certificate files in a directory.
    ///
    /// - Returns: `nil` if `directory` is `nil`.
    static func open(_ directory: String?) async throws(FlotillaError) -> ClientCertificates? {
        guard let directory else { return nil }
        do {
            let (files, credentials) = try await WatchedFiles.certificates(in: directory)
            if let complaint = credentials.complaint(at: .now) { throw FlotillaError(.invalidArgument, complaint) }
            return ClientCertificates(settings: try TLSSettings(credentials), files: files)
        } catch let error as FlotillaError {
            throw error
        } catch {
            throw FlotillaError(.invalidArgument, "certs-dir: \(error)")
        }
    }

    /// Starts a task that reloads the certificate files when they change, and applies them to new connections, until
    /// the client shuts down.
    ///
    /// - Parameter known: The certificates that are already loaded, or `nil` if the task must load them first. The
    ///   client opens no connection until they are loaded.
    static func follow(_ known: ClientCertificates?, in directory: String, for core: NIOLoopBoundBox<ClientCore>) {
        let loop = core.eventLoop
        loop.execute {
            guard !core.value.isShutDown else { return }
            let logger = core.value.logger
            core.value.follower = Task {
                var certificates = known
                if certificates == nil {
                    certificates = await read(directory) { problem in
                        logger.error("\(problem.message)")
                        loop.execute { core.value.certificateProblem = problem.message }
                    }
                }
                guard let certificates else { return }
                let use: @Sendable (TLSSettings) -> Void = { settings in
                    for note in settings.credentials.notes { logger.warning("certs-dir: \(note)") }
                    if let complaint = settings.credentials.complaint(at: .now) { logger.error("\(complaint)") }
                    loop.execute { core.value.use(settings) }
                }
                use(certificates.settings)
                await certificates.files.follow { result in
                    switch Result(catching: { try TLSSettings(result.get()) }) {
                    case .success(let settings): use(settings)
                    case .failure(let error):
                        logger.error("certs-dir: the certificates before stay in use: \(error)")
                    }
                }
            }
        }
    }

    /// Loads the certificate files, and retries every second until they are usable.
    ///
    /// - Parameter tell: Called with the error of a failed attempt, unless the previous attempt had the same error.
    /// - Returns: `nil` if the task is cancelled first.
    private static func read(_ directory: String, _ tell: (FlotillaError) -> Void) async -> ClientCertificates? {
        var told: FlotillaError?
        while true {
            do { return try await open(directory) } catch {
                if error != told { tell(error) }
                told = error
            }
            // Wait before reading the files again. The sleep fails only if the task is cancelled.
            guard (try? await Task.sleep(for: .seconds(1))) != nil else { return nil }
        }
    }
}
