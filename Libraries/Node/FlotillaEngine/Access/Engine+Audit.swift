import FlotillaAccess
import FlotillaConsensus
import FlotillaWire

/// Records administrative requests with their targets and their outcomes.
extension Engine {
    /// Calls `serve` to handle an administrative request, and logs the request with its outcome. If `serve` does not
    /// respond immediately, the request is logged twice: first as in progress, and later with its outcome.
    package func audit(
        _ type: FrameType, at place: RequestPlace, action: String, correlation: UInt64, on link: Link, serve: () -> Void
    ) {
        let record = AuditRecord(caller: link.caller, type: type, cluster: cluster(of: place), action: action)
        output.events.append(.changeRequested(record.caller, type, of: record.cluster))
        // Don't audit a request for an unknown member. Such a request changes nothing and needs no permission, so any
        // client could flood the log output with it.
        guard record.cluster != nil || place == .node else { return serve() }
        let request = AuditTrail.Request(link: link.id, correlation: correlation)
        if let dropped = auditTrail.begin(request, record, at: now) { output.audits.append(dropped) }
        serve()
        if auditTrail.isOpen(request) { output.audits.append(record) }
    }

    func auditOutcome(_ response: ClientResponse, link: LinkID, correlation: UInt64) {
        let request = AuditTrail.Request(link: link, correlation: correlation)
        if let record = auditTrail.end(request, with: response) { output.audits.append(record) }
    }
}
