import FlotillaWire
import NIOCore

/// Keeps a slow query from being resent. Such a query blocks its node, which then looks like a failed node, and the
/// query would block each new leader in turn.
extension ClientCore {
    /// How long queries are held after a first notice. If neither a result nor the final notice arrives in this time,
    /// the node has failed.
    private static let holdingTime = TimeAmount(SlowQueryNotice.finalAfter * 2)

    /// Holds all queries that wait for the member on this connection. The queries behind a slow query are likely to be
    /// slow too.
    func receive(_ notice: SlowQueryNotice, over connection: NodeConnection) {
        let end = notice.isFinal ? NIODeadline.distantFuture : .now() + Self.holdingTime
        for number in sent(over: connection) where table[number].kind.isQuery {
            let (cluster, _) = route(table[number].route)
            guard cluster.name(of: notice.server) != nil || cluster.local?.uid == notice.server else { continue }
            table[number].heldUntil = max(table[number].heldUntil, end)
        }
        guard !notice.isFinal else { return }
        eventLoop.assumeIsolated().scheduleTask(deadline: end) { [self] in
            resend(table.open { $0.isSent && $0.isHeld && $0.heldUntil <= end })
            drain()
        }
    }

    /// Returns the error for a slow query whose result has not arrived.
    func slowQueryError(_ code: FlotillaError.Code, _ reason: String, at server: ServerID?) -> FlotillaError {
        FlotillaError(
            code,
            "\(reason). A query of this client has blocked that node for over a second, so this query was not resent",
            leader: server)
    }
}
