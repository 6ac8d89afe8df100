import FlotillaAccess
import FlotillaSecurity
import FlotillaStorage
import FlotillaWire

/// The certificates and the access file of a node, which it reads again when they change.
struct SecurityFiles: Sendable {
    let mode: TLSMode
    /// What makes connections encrypted; `nil` with the mode `off`.
    let settings: TLSSettings?
    /// What clients may do; `nil` if that is everything.
    let access: AccessFile?
    /// What the log says about settings that have no effect in this mode.
    private let note: String?
    private let certificates: WatchedFiles<CertificateFiles, Credentials>?
    private let accessFile: WatchedFiles<SecurityFile, AccessFile>?

    /// Reads what a configuration names.
    init(_ configuration: NodeConfiguration) async throws(StorageError) {
        mode = configuration.tls ?? (configuration.certsDirectory == nil ? .off : .require)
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
        // With `off` they are checked all the same: whoever names them wants to use them soon.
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

    /// What the files have become.
    enum Change: Sendable {
        case certificates(TLSSettings)
        case access(AccessFile)
        /// A file is no good, so what it said before stays in force.
        case refused(String)
        /// A file has no effect.
        case unused(String)
    }

    /// Looks at the files until the task is cancelled.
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
