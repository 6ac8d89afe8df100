import DequeModule
import FlotillaWire

/// Decides which member's entries, or which snapshot or repair chunk, to send to a peer next. Only a small amount of
/// this bulk data is queued on the connection, so pings, votes and the entries of quiet clusters never wait long.
///
/// Entries are encoded only when they are selected for sending. All frames can therefore share one stream without being
/// reordered.
struct SendWindow {
    /// The bulk data to send next.
    enum Turn {
        /// The log entries of the member that `flow` identifies, up to the size that `allowance` returns.
        case entries(flow: Flow)
        case chunk(PeerMessage)
    }

    /// The minimum number of bytes that a member may send when it is selected, however many members are waiting.
    static let smallestShare = 16 << 10

    private let limit: Int
    private var servers = FairQueue(headStart: smallestShare)
    private var current: (flow: Flow, bytes: Int)?
    /// The queued chunks of snapshot transfers and segment repairs. Each transfer has at most one chunk in this queue.
    private var chunks = Deque<PeerMessage>()
    /// The number of bytes by which the sent chunks are ahead of the sent entries. While both kinds of data are
    /// waiting, each kind gets half of the bandwidth.
    private var leadOfChunks = 0
    /// Whether no member and no chunk is waiting to be sent.
    private(set) var isIdle = true

    /// Creates an empty send window.
    ///
    /// - Parameter limit: The number of unsent bytes on the connection at which no more bulk data is added.
    init(limit: Int) { self.limit = limit }

    var waitingFlows: [Flow] { servers.all }

    func isWaiting(_ flow: Flow) -> Bool { servers.contains(flow) }

    func hasCapacity(unsent: Int) -> Bool { unsent < limit }

    /// Returns the number of bytes of entries that the member `flow` may send now.
    @inline(__always)
    func allowance(for flow: Flow, unsent: Int) -> Int {
        if isIdle { return limit - unsent }
        return current.map { $0.flow == flow ? $0.bytes : 0 } ?? 0
    }

    /// Queues the member `flow` until it is selected to send entries.
    ///
    /// - Parameter bytes: The number of bytes that the member has to send.
    mutating func wait(_ flow: Flow, bytes: Int) {
        servers.wake(flow, expecting: min(bytes, Self.smallestShare))
        isIdle = false
    }

    mutating func wait(_ chunk: PeerMessage) {
        chunks.append(chunk)
        isIdle = false
    }

    /// Selects the data to send next, or returns `nil` if the window is full or nothing is waiting. After sending the
    /// selected data, the caller must call `endTurn`.
    mutating func nextTurn(unsent: Int) -> Turn? {
        guard hasCapacity(unsent: unsent) else { return nil }
        if leadOfChunks == 0 || servers.isEmpty, let chunk = chunks.popFirst() { return .chunk(chunk) }
        guard let flow = servers.next() else { return nil }
        current = (flow, min(limit, max(Self.smallestShare, (limit - unsent) / (servers.count + 1))))
        return .entries(flow: flow)
    }

    mutating func endTurn(sent bytes: Int) {
        if let flow = current.take()?.flow {
            servers.charge(bytes, to: flow)
            leadOfChunks = max(0, leadOfChunks - bytes)
        } else {
            leadOfChunks = bytes
        }
        isIdle = servers.isEmpty && chunks.isEmpty
    }
}
