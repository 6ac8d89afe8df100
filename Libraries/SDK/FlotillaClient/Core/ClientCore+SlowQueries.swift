import FlotillaWire
import NIOCore

/// Keeps a slow query from being resent. Such a query blocks its node, which then looks like a failed node, and the
/// query would block each new leader in turn.
extension ClientCore {
    /// How long queries are held after a first notice. A node that is still blocked sends the final notice
    /// within this time.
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
            let ended = table.open { $0.isSent && $0.isHeld && $0.heldUntil <= end }
            let postponed = ended.filter { table[$0].isResendPostponed }
            for number in ended { table[number].endHold() }
            resend(postponed)
            drain()
        }
    }

    /// Returns the sent operations that may be resent now. The others are resent when their hold ends.
    func excludingHeld(_ numbers: [Int]) -> [Int] {
        extendHolds(to: numbers)
        for number in numbers where table[number].isHeld { table[number].isResendPostponed = true }
        return numbers.filter { !table[$0].isHeld }
    }

    /// Holds the queries that were sent after a notice, together with the queries that were waiting at the notice.
    func extendHolds(to numbers: [Int]) {
        guard !numbers.isEmpty else { return }
        var holds: [HeldQueries: NIODeadline] = [:]
        for number in table.open(where: \.isHeld) { holds[heldQueries(with: number)] = table[number].heldUntil }
        guard !holds.isEmpty else { return }
        for number in numbers where table[number].kind.isQuery && !table[number].isHeld {
            table[number].heldUntil = holds[heldQueries(with: number)] ?? .distantPast
        }
    }

    private struct HeldQueries: Hashable {
        var cluster: ClusterName
        var connection: Int?
    }

    private func heldQueries(with number: Int) -> HeldQueries {
        let connection: Int? = if case .sent(let connection) = table[number].state { connection } else { nil }
        return HeldQueries(cluster: route(table[number].route).0.name, connection: connection)
    }

    /// Returns the error for a slow query whose result has not arrived.
    func slowQueryError(_ code: FlotillaError.Code, _ reason: String, at server: ServerID?) -> FlotillaError {
        FlotillaError(
            code,
            "\(reason). A query of this client has been running there for over a second, so this query was not resent",
            leader: server)
    }
}
