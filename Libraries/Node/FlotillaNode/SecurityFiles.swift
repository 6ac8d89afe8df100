import FlotillaAccess
import FlotillaSecurity
import FlotillaStorage
import FlotillaWire

/// A node's TLS certificates and access file, which are reloaded when they change.
struct SecurityFiles: Sendable {
    let mode: TLSMode
    /// Whether clients on other hosts can connect without a certificate.
    let isUnprotected: Bool
    /// The TLS settings at startup, or `nil` in the mode `off`.
    let settings: TLSSettings?
    /// The clients' permissions at startup, or `nil` if every client has full access.
    let access: AccessFile?
    /// A warning to log about settings that have no effect in the configured TLS mode.
    private let note: String?
    private let certificates: WatchedFiles<CertificateFiles, Credentials>?
    private let accessFile: WatchedFiles<SecurityFile, AccessFile>?

    /// Reads and validates the certificates and the access file that `configuration` specifies.
    init(_ configuration: NodeConfiguration) async throws(StorageError) {
        mode = configuration.tls ?? (configuration.certsDirectory == nil ? .off : .require)
        isUnprotected = try Self.checkPort(configuration, mode)
        note = Self.note(configuration, mode)
        guard let directory = configuration.certsDirectory else {
            guard mode == .off else { throw StorageError(.setting, "tls is \(mode), which needs certs-dir") }
            guard configuration.accessFile == nil else {
                throw StorageError(.setting, "access-file gives permissions to certificates, so it needs certs-dir")
            }
            (settings, access, certificates, accessFile) = (nil, nil, nil, nil)
            return
        }
        let (watched, credentials) = try await Self.read("certs-dir") { () async throws(SecurityFileError) in
            try await WatchedFiles.certificates(in: directory, of: .node(configuration.name))
        }
        // Validate the certificates even in the mode `off`, because an operator who configures them intends to enable
        // TLS soon.
        let made = try Self.settings(credentials)
        (settings, certificates) = mode == .off ? (nil, nil) : (made, watched)
        guard let path = configuration.accessFile else {
            (access, accessFile) = (nil, nil)
            return
        }
        let (file, rights) = try await Self.read("access-file") { () async throws(SecurityFileError) in
            try await WatchedFiles.access(path)
        }
        (access, accessFile) = mode == .off ? (nil, nil) : (rights, file)
    }

    private static func checkPort(_ configuration: NodeConfiguration, _ mode: TLSMode) throws(StorageError) -> Bool {
        let clients: PortProtection.Clients =
            mode == .require ? .verified : configuration.tls == nil ? .unverifiedByDefault : .unverifiedByChoice
        let protection = PortProtection(
            clients, requiring: "Set certs-dir (FLOTILLA_CERTS_DIR)", waiving: "set tls to off (FLOTILLA_TLS=off)")
        do { return try protection.check(configuration.listen) } catch {
            throw StorageError(.setting, "listen: \(error)")
        }
    }

    private static func note(_ configuration: NodeConfiguration, _ mode: TLSMode) -> String? {
        switch (mode, configuration.certsDirectory, configuration.accessFile) {
        case (.off, .some, .some):
            "tls is off, so certs-dir and access-file have no effect: everybody may do everything"
        case (.off, .some, nil): "tls is off, so certs-dir has no effect"
        case (.accept, _, .some):
            "tls is accept, so access-file is only tried: what it does not allow is logged, and done"
        default: nil
        }
    }

    private static func read<Value>(
        _ setting: String, _ body: () async throws(SecurityFileError) -> Value
    ) async throws(StorageError) -> Value {
        do { return try await body() } catch { throw StorageError(.setting, "\(setting): \(error)") }
    }

    private static func settings(_ credentials: Credentials) throws(StorageError) -> TLSSettings {
        do { return try TLSSettings(credentials) } catch { throw StorageError(.setting, "certs-dir: \(error)") }
    }

    /// The result of reloading the certificates or the access file.
    enum Change: Sendable {
        case certificates(TLSSettings)
        case access(AccessFile)
        /// A changed file is invalid, so its previous contents remain in effect.
        case refused(String)
        /// A configured file has no effect in the current TLS mode.
        case unused(String)
    }

    /// Watches the files, and calls `tell` for each change, until the task is cancelled.
    func follow(_ tell: @escaping @Sendable (Change) -> Void) async {
        if let note { tell(.unused(note)) }
        await withTaskGroup(of: Void.self) { group in
            if let certificates {
                group.addTask {
                    await certificates.follow { result in
                        do { tell(.certificates(try Self.settings(try result.get()))) } catch {
                            tell(.refused("certs-dir: the certificates before stay in use: \(error)"))
                        }
                    }
                }
            }
            if let accessFile {
                group.addTask {
                    await accessFile.follow { result in
                        switch result {
                        case .success(let file): tell(.access(file))
                        case .failure(let error):
                            tell(.refused("access-file: the rights before stay in force: \(error)"))
                        }
                    }
                }
            }
        }
    }
}
