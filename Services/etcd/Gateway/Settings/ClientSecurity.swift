import FlotillaSecurity
import FlotillaServing

/// The TLS and access control settings of the ports that serve etcd clients.
struct ClientSecurity: Equatable, Sendable {
    enum Certificates: Equatable {
        /// The client ports use the fleet's certificates from `certs-dir`.
        case ofFleet
        /// The client ports use separate certificate files. If `authorities` is `nil`, clients need no certificate.
        case own(certificate: String, key: String, authorities: String?)
    }

    /// The source of the client ports' certificates, or `nil` if the ports do not use TLS.
    let certificates: Certificates?
    let oldestVersion: PortTLS.Version
    let accessFile: String?
    private let hasCertificateForNodes: Bool
    /// Whether a setting explicitly admits clients without a certificate.
    private var waivesCertificates: Bool

    init(_ flags: EtcdCommand, _ source: ServiceSettings) throws {
        waivesCertificates = try source.flag("plain-clients", flags.plainClients)
        hasCertificateForNodes = source.text("certs-dir", flags.certsDir) != nil
        certificates = try Self.certificates(flags, source, isPlain: waivesCertificates)
        let version: PortTLS.Version? = try source.choice("tls-min-version", flags.tlsMinVersion)
        oldestVersion = version ?? .tls12
        accessFile = source.text("access-file", flags.accessFile)
        if version != nil, certificates == nil {
            throw ServiceSettingError("tls-min-version", "the clients' ports have no TLS")
        }
        if accessFile != nil { try requireClientCertificates(for: "access-file") }
        switch source.text("client-cert-auth", flags.clientCertAuth)?.lowercased() {
        case "true": try requireClientCertificates(for: "client-cert-auth")
        case "false" where verifiesClients:
            throw ServiceSettingError(
                "client-cert-auth",
                "for TLS without client certificates, set cert-file and key-file without trusted-ca-file")
        case "false": if certificates != nil { waivesCertificates = true }
        case nil: break
        case let text?: throw ServiceSettingError("client-cert-auth", "'\(text)' is neither true nor false")
        }
    }

    private static func certificates(
        _ flags: EtcdCommand, _ source: ServiceSettings, isPlain: Bool
    ) throws -> Certificates? {
        let certificate = source.text("cert-file", flags.certFile)
        let key = source.text("key-file", flags.keyFile)
        let authorities = source.text("trusted-ca-file", flags.trustedCaFile)
        if isPlain {
            if certificate == nil, key == nil, authorities == nil { return nil }
            throw ServiceSettingError("plain-clients", "it can't be used with cert-file, key-file or trusted-ca-file")
        }
        if let certificate, let key { return .own(certificate: certificate, key: key, authorities: authorities) }
        if certificate != nil { throw ServiceSettingError("cert-file", "it needs key-file") }
        if key != nil { throw ServiceSettingError("key-file", "it needs cert-file") }
        let directory = source.text("certs-dir", flags.certsDir)
        guard let authorities else { return directory == nil ? nil : .ofFleet }
        guard let directory else { throw ServiceSettingError("trusted-ca-file", "it needs cert-file and key-file") }
        return .own(
            certificate: "\(directory)/\(CertificateFiles.certificate)", key: "\(directory)/\(CertificateFiles.key)",
            authorities: authorities)
    }

    /// Whether clients need a certificate.
    var verifiesClients: Bool {
        switch certificates {
        case nil, .own(_, _, authorities: nil): false
        default: true
        }
    }

    var protection: PortProtection {
        PortProtection(
            verifiesClients ? .verified : waivesCertificates ? .unverifiedByChoice : .unverifiedByDefault,
            hasCertificateForNodes: hasCertificateForNodes,
            requiring: certificates == nil
                ? "Set certs-dir and access-file, or cert-file, key-file and trusted-ca-file," : "Set trusted-ca-file",
            waiving: certificates == nil ? "set plain-clients" : "set client-cert-auth to false")
    }

    var scheme: String { certificates == nil ? "http" : "https" }

    func requireClientCertificates(for setting: String) throws {
        guard !verifiesClients else { return }
        throw ServiceSettingError(
            setting,
            "it needs client certificates: set trusted-ca-file, or certs-dir without cert-file and plain-clients")
    }
}
