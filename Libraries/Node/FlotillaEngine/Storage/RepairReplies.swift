import FlotillaConsensus
import FlotillaWire
import NIOCore

/// Tracks the replies to one node's segment repair requests that are being prepared or are in transit, so that
/// duplicate and excess requests can be ignored. Ignoring a request is safe, because the requesting member repeats its
/// request every second.
struct RepairReplies {
    private static let limit = 16
    /// The time after which an unsent reply is no longer tracked. The read for a reply never completes if the member is
    /// deleted during the read.
    private static let readTimeout = Duration.seconds(30)

    private var open: [ServerUID: (first: LogIndex, since: Instant, sent: PingExchange.Mark?)] = [:]

    /// Starts tracking the reply to `request`.
    ///
    /// - Returns: `false` if the request must be ignored, because the same reply or too many other replies are in
    ///   progress.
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
        // Stop tracking an empty reply immediately, because sending it again is cheap.
        if reply.entries.readableBytes == 0 { open[reply.address.target] = nil }
    }
}
