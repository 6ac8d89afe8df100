import Flotilla
import FlotillaSecurity
import FlotillaServing

/// The validated settings of a gateway.
struct GatewaySettings: Sendable {
    let endpoints: [NodeAddress]
    let address: NodeAddress
    let keysFile: String?
    let certsDirectory: String?
    /// The files for the client port, or `nil` if the port does not use TLS.
    let tls: (certificate: String, key: String)?
    let publicURL: String?
    let queuesMax: Int
    let connectionsMax: Int
    let bufferBytes: Int

    init(_ flags: SQSCommand, _ source: ServiceSettings) throws {
        endpoints = try source.endpoints(flags.endpoints)
        address = try source.address("listen", flags.listen) ?? NodeAddress(host: "127.0.0.1", port: 9324)
        keysFile = source.text("access-keys-file", flags.accessKeysFile)
        certsDirectory = source.text("certs-dir", flags.certsDir)
        let isPlain = try source.flag("plain-clients", flags.plainClients)
        switch (source.text("cert-file", flags.certFile), source.text("key-file", flags.keyFile)) {
        case (nil, nil):
            tls =
                isPlain
                ? nil
                : certsDirectory.map { ("\($0)/\(CertificateFiles.certificate)", "\($0)/\(CertificateFiles.key)") }
        case _ where isPlain: throw ServiceSettingError("plain-clients", "it can't be used with cert-file or key-file")
        case (let certificate?, let key?): tls = (certificate, key)
        case (_?, nil): throw ServiceSettingError("cert-file", "it needs key-file")
        case (nil, _?): throw ServiceSettingError("key-file", "it needs cert-file")
        }
        publicURL = try source.text("public-url", flags.publicUrl).map {
            guard let url = $0.wholeMatch(of: #/(https?://[-A-Za-z0-9._:\[\]]+)/?/#) else {
                throw ServiceSettingError("public-url", "'\($0)' is not http://HOST or https://HOST, without a path")
            }
            return String(url.1)
        }
        queuesMax = try source.number("queues-max", flags.queuesMax, in: 1...100_000) ?? 1_000
        connectionsMax = try source.number("connections-max", flags.connectionsMax, in: 2...1_000_000) ?? 4_096
        bufferBytes = try source.number("buffer-max-bytes", flags.bufferMaxBytes, in: 64 << 20...1 << 40) ?? 512 << 20
        do { try protection(isPlain: isPlain).check(address) } catch {
            throw ServiceSettingError("listen", error.description)
        }
    }

    private func protection(isPlain: Bool) -> PortProtection {
        guard keysFile != nil else {
            return PortProtection(
                .unverifiedByDefault, hasCertificateForNodes: certsDirectory != nil,
                remedy: "Set access-keys-file to require signed requests")
        }
        return PortProtection(
            tls != nil ? .verified : isPlain ? .unverifiedByChoice : .unverifiedByDefault,
            remedy: "Set cert-file and key-file, or certs-dir, to use TLS. To serve without TLS, set plain-clients")
    }

    var scheme: String { tls == nil ? "http" : "https" }
}
