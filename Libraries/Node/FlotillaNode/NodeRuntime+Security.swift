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

/// How a node with certificates takes connections. It belongs to the node's event loop.
final class NodeSecurity {
    let mode: TLSMode
    /// For new connections.
    var settings: TLSSettings
    /// The connections that nobody knows yet.
    let handshakes: HandshakeQueue
    /// Connections from others that have failed before it was known who is there.
    var failures = LogRateLimiter()
    /// Who has connections without encryption, as far as the log has named them: hosts, and nodes that were dialled.
    private var plainPlaces: Set<String> = []

    /// - Parameter pause: called when no more connections should be accepted for now, and when they should be again.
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

    /// Notes who has a connection without encryption.
    ///
    /// - Returns: whether the log is to name them.
    func isNews(ofPlain place: String) -> Bool { plainPlaces.count < 1_000 && plainPlaces.insert(place).inserted }
}

extension NodeRuntime {
    /// Has a connection that was accepted find out who is there.
    func accept(_ channel: any Channel) throws {
        let pipeline = channel.pipeline.syncOperations
        guard let security else { return try pipeline.addHandler(ConnectionHandler(runtime: self, dial: nil)) }
        // Otherwise those of whom nothing is known would keep out others.
        guard hasCapacity(forClient: false) || security.handshakes.makeRoom() else {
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

    /// Whether a node is to be dialled again without encryption.
    ///
    /// A node that takes plain connections too is as safe with one of its own, and a wrong certificate must not cut a node off
    /// while its fleet changes to encrypted connections.
    func mayDialPlain(_ dial: Kernel.Dial, after failure: TLSFailure) -> Bool {
        guard let security, security.mode == .accept, failure.isFinal else { return false }
        let level: Logger.Level = security.isNews(ofPlain: "\(dial.name)") ? .notice : .debug
        logger.log(level: level, "node \(dial.name) (\(dial.address)) is dialled without encryption: \(failure)")
        return true
    }

    /// Names whoever still needs certificates, once for each host.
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

    /// Has the rights of an access file hold from now on.
    func enforce(_ file: AccessFile) {
        // Plain connections may do everything, so the file would be no obstacle while there are any.
        let isEnforced = security?.mode == .require
        kernel.setAccess(AccessRules(file: file, isEnforced: isEnforced, bindIdentity: { $0.bound(to: $1) }))
        scheduleTurn()
    }

    /// Says in the log and in the metrics how well the node is protected.
    func showSecurity() {
        let isOpen = security?.mode != .require && !listening.isLoopback
        if isOpen {
            let advice = security == nil ? "set certs-dir" : "leave out tls=accept once everybody has certificates"
            logger.warning("anybody who reaches \(listening) can read, change and delete everything here: \(advice)")
        }
        let credentials = security?.settings.credentials
        if let complaint = credentials?.complaint(at: .now) { logger.error("\(complaint)") }
        for note in credentials?.notes ?? [] { logger.warning("certs-dir: \(note)") }
        let expiry = max(0, credentials?.expiry.timeIntervalSince1970 ?? 0)
        securityValues = [
            NamedValue("unprotected", isOpen ? 1 : 0),
            NamedValue("certificate_expiry_timestamp_seconds", UInt64(expiry)),
        ]
    }

    /// Logs that a node which was dialled refuses this one. In TLS 1.3 it says so when the connection is open here.
    func noteRefusal(_ failure: TLSFailure, by dial: Kernel.Dial) {
        log(.peerRefused(reason: "refused by node \(dial.name): \(failure)"))
    }

    /// Logs why nobody knows who has connected.
    private func noteFailure(_ text: String) {
        guard let security else { return }
        let unlogged = security.failures.resetUnloggedCount(at: Self.now)
        if unlogged > 0 { logger.notice("so did \(unlogged) other connections") }
        if security.failures.add(at: Self.now) { logger.notice("\(text)") }
    }
}
