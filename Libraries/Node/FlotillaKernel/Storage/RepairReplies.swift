import FlotillaConsensus
import FlotillaWire
import NIOCore

/// The replies with entries that are being prepared for one node's repairs, or are on their way there. A member repeats
/// its request every second, so a request can be ignored.
struct RepairReplies {
    private static let limit = 16
    /// A read has no result if its server is deleted meanwhile.
    private static let readTimeout = Duration.seconds(30)

    private var open: [ServerUID: (first: LogIndex, since: Instant, sent: PingExchange.Mark?)] = [:]

    /// - Returns: `false` if the same reply is open already, or too many others are.
    mutating func begin(_ request: EntriesRequest, _ pings: PingExchange, at now: Instant) -> Bool {
        open = open.filter { !($0.value.sent.map(pings.hasPassed) ?? ($0.value.since + Self.readTimeout <= now)) }
        guard let first = request.indexes.first,
            open[request.address.sender].map({ $0.first != first }) ?? (open.count < Self.limit)
        else { return false }
        open[request.address.sender] = (first, now, nil)
        return true
    }

    mutating func sent(_ reply: EntriesReply, _ pings: PingExchange) {
        open[reply.address.target]?.sent = pings.mark
        // A reply without entries costs nothing to repeat.
        if reply.entries.readableBytes == 0 { open[reply.address.target] = nil }
    }
}
