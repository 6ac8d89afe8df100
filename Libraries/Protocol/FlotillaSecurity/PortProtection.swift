import FlotillaWire
import NIOCore

/// Decides whether a service may open a port that gives access to data. Every such service asks before it listens.
package struct PortProtection: Sendable {
    /// What the service's settings require of clients.
    package enum Clients: Sendable {
        /// Every client must authenticate over TLS.
        case verified
        /// A setting explicitly admits other clients.
        case unverifiedByChoice
        /// Other clients are admitted, because no setting says otherwise.
        case unverifiedByDefault
    }

    /// The reason why a port may not be opened.
    package struct Refusal: Error, CustomStringConvertible {
        package let description: String
    }

    private let clients: Clients
    private let hasCertificateForNodes: Bool
    private let remedy: String

    /// - Parameters:
    ///   - hasCertificateForNodes: whether the service passes requests to the nodes with its own certificate. An open
    ///     port would then lend that certificate's permissions to every user of the host.
    ///   - remedy: the sentences that tell the operator which settings protect the port.
    package init(_ clients: Clients, hasCertificateForNodes: Bool = false, remedy: String) {
        (self.clients, self.hasCertificateForNodes, self.remedy) = (clients, hasCertificateForNodes, remedy)
    }

    /// Creates the rule for a port whose clients are verified by certificates.
    ///
    /// - Parameters:
    ///   - requiring: how to require certificates, as the beginning of a sentence.
    ///   - waiving: how to admit clients without certificates, as the end of a sentence.
    package init(_ clients: Clients, hasCertificateForNodes: Bool = false, requiring: String, waiving: String) {
        self.init(
            clients, hasCertificateForNodes: hasCertificateForNodes,
            remedy: "\(requiring) to require client certificates. To admit clients without certificates, \(waiving)")
    }

    /// Throws unless the service may listen on `address`. Can block while a host name is resolved.
    ///
    /// - Returns: whether clients on other hosts need no certificate, which the settings have then asked for.
    @discardableResult
    package func check(_ address: NodeAddress) throws(Refusal) -> Bool {
        guard clients != .verified else { return false }
        let isExposed = !Self.isLoopback(address)
        guard clients == .unverifiedByDefault, isExposed || hasCertificateForNodes else { return isExposed }
        throw Refusal(description: "anyone who can reach \(address) could read, change and delete the data. \(remedy)")
    }

    /// Resolves the host as a listening socket does, because a name such as `127.example.com` proves nothing.
    private static func isLoopback(_ address: NodeAddress) -> Bool {
        // A name that cannot be resolved now may resolve to any address when the service listens.
        let resolved = try? SocketAddress.makeAddressResolvingHost(address.host, port: 0).ipAddress
        return resolved.map { $0 == "::1" || $0.hasPrefix("127.") || $0.hasPrefix("::ffff:127.") } ?? false
    }
}
