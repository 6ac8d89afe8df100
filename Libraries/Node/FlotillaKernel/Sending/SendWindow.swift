import DequeModule
import FlotillaWire

/// Decides whose bulk data goes to another node next. Little of it is queued on the connection, so pings, votes and the
/// entries of quiet clusters never wait long.
///
/// Entries are encoded only when their turn comes. So all frames stay in one stream, and none overtakes another.
struct SendWindow {
    /// What is sent next.
    enum Turn {
        /// The entries of a server, as far as `allowance` says.
        case entries(flow: Int)
        case chunk(PeerMessage)
    }

    /// However many servers wait, each gets this much in its turn.
    static let smallestShare = 16 << 10

    private let limit: Int
    private var servers = FairQueue(headStart: smallestShare)
    private var current: (flow: Int, bytes: Int)?
    /// Parts of snapshots and of repairs. Each transfer has one here at most.
    private var chunks = Deque<PeerMessage>()
    /// How many more bytes chunks have had than entries. While both wait, each kind gets half of the link.
    private var leadOfChunks = 0
    /// Whether nothing waits.
    private(set) var isIdle = true

    /// - Parameter limit: how many bytes may be unsent before a frame is added.
    init(limit: Int) { self.limit = limit }

    var waitingFlows: [Int] { servers.all }

    func isWaiting(_ flow: Int) -> Bool { servers.contains(flow) }

    func hasCapacity(unsent: Int) -> Bool { unsent < limit }

    /// How many bytes of entries a server may send now.
    @inline(__always)
    func allowance(for flow: Int, unsent: Int) -> Int {
        if isIdle { return limit - unsent }
        return current.map { $0.flow == flow ? $0.bytes : 0 } ?? 0
    }

    /// - Parameter bytes: how much the server has to send.
    mutating func wait(_ flow: Int, bytes: Int) {
        servers.wake(flow, expecting: min(bytes, Self.smallestShare))
        isIdle = false
    }

    mutating func wait(_ chunk: PeerMessage) {
        chunks.append(chunk)
        isIdle = false
    }

    /// Begins a turn, which `endTurn` must end; `nil` if there is no room, or nothing waits.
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
