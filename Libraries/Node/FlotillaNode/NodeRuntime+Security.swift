import FlotillaAccess
import FlotillaKernel
import FlotillaSecurity
import FlotillaWire
import Logging
import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The TLS state of a node that has certificates. Must be used only on the node's event loop.
final class NodeSecurity {
    let mode: TLSMode
    /// The TLS settings for new connections.
    var settings: TLSSettings
    /// The accepted connections that have not yet completed their handshake.
    let handshakes: HandshakeQueue
    /// Limits the rate of log messages about incoming connections that failed during their handshake.
    var failures = LogRateLimiter()
    /// The remote hosts and node names whose unencrypted connections have already been logged.
    private var plainPlaces: Set<String> = []

    /// Creates the TLS state of a node.
    ///
    /// - Parameter pause: Called with `true` when the node should stop accepting connections, and with `false` when it
    ///   should resume.
    init(
        _ settings: TLSSettings, mode: TLSMode, limit: ConnectionLimit, on loop: any EventLoop,
        pause: @escaping (Bool) -> Void
    ) {
        self.settings = settings
        self.mode = mode
        var limits = HandshakeQueue.Limits()
        limits.connections = limit.unknown
        handshakes = HandshakeQueue(on: loop, limits: limits, pause: pause)
    }

    /// Records an unencrypted connection with the host or node `place`.
    ///
    /// - Returns: Whether to log the connection, which is the case only once for each of the first 1,000 places.
    func isNews(ofPlain place: String) -> Bool { plainPlaces.count < 1_000 && plainPlaces.insert(place).inserted }
}

extension NodeRuntime {
    /// Sets up the pipeline of an accepted connection. On a node with certificates, the connection first goes through a
    /// handler that detects TLS and performs the handshake.
    func accept(_ channel: any Channel) throws {
        let pipeline = channel.pipeline.syncOperations
        guard let security else { return try pipeline.addHandler(ConnectionHandler(runtime: self, dial: nil)) }
        // At the connection limit, try to evict a connection that is still in its handshake. Otherwise unauthenticated
        // connections could lock out legitimate clients and nodes.
        guard admits(.unidentified) || security.handshakes.makeRoom() else {
            throw ChannelError.ioOnClosedChannel
        }
        let name = kernel.name
        let refusal = FlotillaError(.forbidden, "node \(name) takes encrypted connections only: set certs-dir")
        let policy = ConnectionGate.Policy(
            settings: { security.settings }, refusalOfPlain: { security.mode == .require ? refusal : nil },
            user: { boundary in
                if boundary == nil { self.notePlain(channel.remoteAddress.flatMap { NodeAddress($0) }) }
                return ConnectionHandler(runtime: self, dial: nil, boundary: boundary)
            },
            failed: { address, reason in
                self.noteFailure("a connection from \(address.map { "\($0)" } ?? "somebody") has failed: \(reason)")
            })
        try pipeline.addHandler(ConnectionGate(queue: security.handshakes, policy: policy))
    }

    // MARK: Plain connections

    /// Returns whether to reconnect to a node without encryption after a TLS failure. This is allowed only in the mode
    /// `accept`.
    ///
    /// In that mode, this node already accepts unencrypted connections, so opening one does not reduce security. A
    /// wrong certificate must not disconnect a node while its fleet is migrating to TLS.
    func mayDialPlain(_ dial: Engine.Dial, after failure: TLSFailure) -> Bool {
        guard let security, security.mode == .accept, failure.isFinal else { return false }
        let level: Logger.Level = security.isNews(ofPlain: "\(dial.name)") ? .notice : .debug
        logger.log(level: level, "node \(dial.name) (\(dial.address)) is dialled without encryption: \(failure)")
        return true
    }

    /// Logs that a host has connected without encryption and so still needs a certificate. Each host is logged once.
    private func notePlain(_ address: NodeAddress?) {
        guard let host = address?.host, security?.isNews(ofPlain: host) == true else { return }
        logger.notice("\(host) connects without encryption: it will be refused when tls=accept is left out here")
    }

    // MARK: Changes

    /// Applies a change to the certificates or access rights.
    func applySecurityChange(_ change: SecurityFiles.Change) {
        switch change {
        case .refused(let reason): logger.error("\(reason)")
        case .unused(let note): logger.warning("\(note)")
        case .certificates(let settings):
            if security?.settings.credentials.files != settings.credentials.files {
                logger.notice("new connections use the new certificate of \(settings.credentials.name)")
            }
            security?.settings = settings
            showSecurity()
        case .access(let file):
            let limit = security?.mode == .require ? "" : ", but is only tried while tls is accept"
            logger.notice("the access file has changed\(limit)")
            enforce(file)
        }
    }

    /// Applies the permissions of an access file to all further requests.
    func enforce(_ file: AccessFile) {
        // Enforce the permissions only if TLS is required. Otherwise any client could bypass them with an unencrypted
        // connection, which has full access.
        let isEnforced = security?.mode == .require
        kernel.engine.setAccess(AccessRules(file: file, isEnforced: isEnforced, bindIdentity: { $0.bound(to: $1) }))
        scheduleTurn()
    }

    /// Logs warnings about missing TLS protection and about certificate problems, and updates the security metrics.
    func showSecurity() {
        if isUnprotected {
            let advice = security == nil ? "set certs-dir" : "leave out tls=accept once everybody has certificates"
            logger.warning("anybody who reaches \(listening) can read, change and delete everything here: \(advice)")
        }
        let credentials = security?.settings.credentials
        if let complaint = credentials?.complaint(at: .now) { logger.error("\(complaint)") }
        for note in credentials?.notes ?? [] { logger.warning("certs-dir: \(note)") }
        let expiry = max(0, credentials?.expiry.timeIntervalSince1970 ?? 0)
        securityValues = [
            NamedValue("unprotected", isUnprotected ? 1 : 0),
            NamedValue("certificate_expiry_timestamp_seconds", UInt64(expiry)),
        ]
    }

    /// Logs that a node to which this node connected has rejected the TLS handshake. In TLS 1.3, the rejection arrives
    /// only after the connection appears established on this side.
    func noteRefusal(_ failure: TLSFailure, by dial: Engine.Dial) {
        log(.peerRefused(reason: "refused by node \(dial.name): \(failure)"))
    }

    /// Logs an incoming connection that failed during its handshake, subject to a rate limit.
    private func noteFailure(_ text: String) {
        guard let security else { return }
        let unlogged = security.failures.resetUnloggedCount(at: Self.now)
        if unlogged > 0 { logger.notice("so did \(unlogged) other connections") }
        if security.failures.add(at: Self.now) { logger.notice("\(text)") }
    }
}
