import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Queues client work that could not run immediately. The work of one connection stays in order. The connections of one
/// flow are served round-robin.
struct WaitingWork {
    /// The resource that work needs in addition to time on the event loop.
    enum Need: Int, CaseIterable {
        case nothing
        /// Memory for a read from segments, and space in the connection's send buffer.
        case read
        /// Memory for a response in the node's `AnswerBudget`, and space in the connection's send buffer.
        case answer
        /// The same as `answer`, and an application's state machine, which a worker thread may be using.
        case machine
    }

    enum Step {
        /// Performs one step of the work, and returns whether the work is complete.
        case call(() -> Bool)
        /// Queries that are answered together with the member's other ready queries.
        case queries(QueryFrame)
    }

    struct Item {
        /// The memory that the waiting request occupies, in bytes.
        var bytes: Int
        var deadline: Instant
        var step: Step
        /// Rejects the request with an error. No step runs afterwards.
        var refuse: (FlotillaError) -> Void
    }

    /// A first-in, first-out queue of the work items that belong to the same flow, come from the same connection, and
    /// need the same resource.
    final class Lane {
        fileprivate let key: Key
        let link: Link?
        var items = Deque<Item>()

        fileprivate init(_ key: Key, link: Link?) { (self.key, self.link) = (key, link) }

        /// Whether this queue of work (lane) must wait because its connection's send buffer is full. The lane of a
        /// closed connection is never stalled, so that its work is dequeued and discarded.
        fileprivate var isStalled: Bool { link.map { $0.isOpen && !$0.hasCapacity(for: key.flow) } ?? false }
    }

    fileprivate struct Key: Hashable {
        var flow: Flow
        var link: LinkID?
        var need: Need
    }

    private var lanes: [Key: Lane] = [:]
    /// The per-connection work queues (lanes) that are not waiting for send buffer space, in round-robin order.
    /// `place(_:_:)` returns the index for a member and a needed resource.
    private var ready: [Deque<Lane>] = []
    /// The per-connection work queues (lanes) that wait because their connection's send buffer is full.
    private var stalled: [Lane] = []
    /// The flows that wait for memory in the node's `AnswerBudget`, longest-waiting first.
    private var blocked = Deque<Flow>()
    private var blockedSet: Set<Flow> = []

    private static let needs = Need.allCases

    private func place(_ flow: Flow, _ need: Need) -> Int { flow.index * Self.needs.count + need.rawValue }

    var isEmpty: Bool { lanes.isEmpty }
    var waitsForCapacity: Bool { !stalled.isEmpty || !blocked.isEmpty }

    /// Returns whether queued work must run before new work that needs the resource `need`, belongs to `flow` and comes
    /// from the connection `link`.
    func hasWork(before need: Need, of flow: Flow, on link: Link?) -> Bool {
        guard !lanes.isEmpty else { return false }
        return need == .read && !blocked.isEmpty || hasWork(flow, need)
            || lanes[Key(flow: flow, link: link?.id, need: need)] != nil
    }

    private func hasWork(_ flow: Flow, _ need: Need) -> Bool {
        place(flow, need) < ready.count && !ready[place(flow, need)].isEmpty
    }

    /// Returns whether `flow` has queued work that can run: the work's connection has send buffer space, and `isMet`
    /// returns `true` for the resource that the work needs.
    func hasWork(_ flow: Flow, where isMet: (Need) -> Bool = { _ in true }) -> Bool {
        !lanes.isEmpty && Self.needs.contains { hasWork(flow, $0) && isMet($0) }
    }

    mutating func add(_ item: Item, needing need: Need, to flow: Flow, on link: Link?) {
        let key = Key(flow: flow, link: link?.id, need: need)
        if let lane = lanes[key] { return lane.items.append(item) }
        let lane = Lane(key, link: link)
        lane.items.append(item)
        lanes[key] = lane
        putBack(lane)
    }

    /// Removes and returns the next runnable per-connection work queue (lane) of `flow`. Lanes are selected in
    /// round-robin order. The caller must return the lane with `putBack(_:)`.
    ///
    /// - Parameter stall: called for each connection that is skipped because its send buffer is full.
    mutating func dequeueLane(of flow: Flow, where isMet: (Need) -> Bool, stall: (Link) -> Void) -> Lane? {
        for need in Self.needs where hasWork(flow, need) && isMet(need) {
            while let lane = ready[place(flow, need)].popFirst() {
                guard lane.isStalled, let link = lane.link else { return lane }
                stalled.append(lane)
                stall(link)
            }
        }
        return nil
    }

    mutating func putBack(_ lane: Lane) {
        guard !lane.items.isEmpty else { return lanes[lane.key] = nil }
        let place = place(lane.key.flow, lane.key.need)
        while ready.count <= place { ready.append([]) }
        ready[place].append(lane)
    }

    /// Removes and returns all queued work of `flow`.
    mutating func drain(of flow: Flow) -> [Item] {
        var taken = stalled.filter { $0.key.flow == flow }
        stalled.removeAll { $0.key.flow == flow }
        for need in Self.needs where hasWork(flow, need) { taken += exchange(&ready[place(flow, need)], with: []) }
        for lane in taken { lanes[lane.key] = nil }
        return taken.flatMap(\.items)
    }

    // MARK: Queries of applications

    /// The maximum number of frames in one `QueryRun`, which limits the cost of a run that answers only a few of them.
    private static let framesPerRun = 1_024

    /// Returns the frames of queries at the front of the member's lanes, without removing them. Omits expired frames
    /// and the connections that cannot accept results.
    func readyFrames(of flow: Flow, at now: Instant) -> [QueryFrame] {
        guard hasWork(flow, .machine) else { return [] }
        var frames: [QueryFrame] = []
        for lane in ready[place(flow, .machine)] where !lane.isStalled && lane.link?.isOpen == true {
            for item in lane.items {
                guard case .queries(let frame) = item.step, item.deadline > now else { break }
                frames.append(frame)
                if frames.count == Self.framesPerRun { return frames }
            }
        }
        return frames
    }

    /// Removes the frames without queries from the front of the member's lanes, and passes each item to `removed`.
    mutating func removeAnsweredFrames(of flow: Flow, removed: (Item) -> Void) {
        guard hasWork(flow, .machine) else { return }
        for _ in ready[place(flow, .machine)].indices {
            let lane = ready[place(flow, .machine)].removeFirst()
            while case .queries(let frame)? = lane.items.first?.step, frame.queries.isEmpty {
                removed(lane.items.removeFirst())
            }
            putBack(lane)
        }
    }

    // MARK: Waiting for memory

    mutating func block(_ flow: Flow) { if blockedSet.insert(flow).inserted { blocked.append(flow) } }

    /// Requeues the work that was waiting for space in a connection's send buffer, if the buffer has space again. The
    /// flows that own this work are marked as waiting for memory until `unblock(_:areAll:)` is called.
    mutating func resumeLanes() {
        for lane in stalled where !lane.isStalled {
            putBack(lane)
            block(lane.key.flow)
        }
        stalled.removeAll { !$0.isStalled }
    }

    /// Returns up to `limit` flows that are waiting for memory and satisfy `canGoOn`, longest-waiting first.
    func blockedFlows(atMost limit: Int, where canGoOn: (Flow) -> Bool) -> [Flow] {
        var flows: [Flow] = []
        for flow in blocked where flows.count < limit && canGoOn(flow) { flows.append(flow) }
        return flows
    }

    /// Whether some flows may be able to continue but are still marked as waiting for memory, because the last call of
    /// `unblock(_:areAll:)` resumed only a limited number.
    private(set) var mayUnblockMore = false

    mutating func unblock(_ flows: [Flow], areAll: Bool) {
        mayUnblockMore = !areAll
        for flow in flows {
            blockedSet.remove(flow)
            if let position = blocked.firstIndex(of: flow) { blocked.remove(at: position) }
        }
    }
}
