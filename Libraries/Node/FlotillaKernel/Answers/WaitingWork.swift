import DequeModule
import FlotillaConsensus
import FlotillaWire

/// Work for clients that could not run at once. The work of one connection keeps its order, and the connections of a flow
/// take turns.
struct WaitingWork {
    /// What work needs beside time on the event loop.
    enum Need: Int, CaseIterable {
        case nothing
        /// Room for a read from segments, and on its connection.
        case read
        /// Room for an answer, in the node and on its connection.
        case answer
    }

    struct Item {
        /// The memory that it holds.
        var bytes: Int
        var deadline: Instant
        /// Does one step, and returns whether that was the last.
        var run: () -> Bool
        /// Called in place of further steps.
        var refuse: (FlotillaError) -> Void
    }

    /// The work of one flow and one connection that has the same need.
    final class Lane {
        fileprivate let key: Key
        let link: Link?
        var items = Deque<Item>()

        fileprivate init(_ key: Key, link: Link?) { (self.key, self.link) = (key, link) }

        /// The work of a closed connection goes on, to be dropped.
        fileprivate var isStalled: Bool { link.map { $0.isOpen && !$0.hasCapacity(for: key.flow) } ?? false }
    }

    fileprivate struct Key: Hashable {
        var flow: Int
        var link: LinkID?
        var need: Need
    }

    private var lanes: [Key: Lane] = [:]
    /// The lanes that take turns, by `place`.
    private var ready: [Deque<Lane>] = []
    /// The lanes whose connection has no room.
    private var stalled: [Lane] = []
    /// The flows that wait for room in the node, in the order in which they began to.
    private var blocked = Deque<Int>()
    private var blockedSet: Set<Int> = []

    private static let needs = Need.allCases

    private func place(_ flow: Int, _ need: Need) -> Int { flow * Self.needs.count + need.rawValue }

    var isEmpty: Bool { lanes.isEmpty }
    var waitsForCapacity: Bool { !stalled.isEmpty || !blocked.isEmpty }

    /// Whether new work would overtake some that waits.
    func hasWork(before need: Need, of flow: Int, on link: Link?) -> Bool {
        guard !lanes.isEmpty else { return false }
        return need == .read && !blocked.isEmpty || hasWork(flow, need)
            || lanes[Key(flow: flow, link: link?.id, need: need)] != nil
    }

    private func hasWork(_ flow: Int, _ need: Need) -> Bool {
        place(flow, need) < ready.count && !ready[place(flow, need)].isEmpty
    }

    /// Whether a flow has lanes that take turns, with a need that is met.
    func hasWork(_ flow: Int, where isMet: (Need) -> Bool = { _ in true }) -> Bool {
        !lanes.isEmpty && Self.needs.contains { hasWork(flow, $0) && isMet($0) }
    }

    mutating func add(_ item: Item, needing need: Need, to flow: Int, on link: Link?) {
        let key = Key(flow: flow, link: link?.id, need: need)
        if let lane = lanes[key] { return lane.items.append(item) }
        let lane = Lane(key, link: link)
        lane.items.append(item)
        lanes[key] = lane
        putBack(lane)
    }

    /// Removes and returns the lane whose turn it is. It must be put back.
    ///
    /// - Parameter stall: called for each connection that has no room.
    mutating func dequeueLane(of flow: Int, where isMet: (Need) -> Bool, stall: (Link) -> Void) -> Lane? {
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

    /// Removes and returns all work of a flow.
    mutating func drain(of flow: Int) -> [Item] {
        var taken = stalled.filter { $0.key.flow == flow }
        stalled.removeAll { $0.key.flow == flow }
        for need in Self.needs where hasWork(flow, need) { taken += exchange(&ready[place(flow, need)], with: []) }
        for lane in taken { lanes[lane.key] = nil }
        return taken.flatMap(\.items)
    }

    // MARK: Waiting for room

    mutating func block(_ flow: Int) { if blockedSet.insert(flow).inserted { blocked.append(flow) } }

    /// Lets lanes take turns again whose connection has room by now. Their flows count as blocked until `unblock`.
    mutating func resumeLanes() {
        for lane in stalled where !lane.isStalled {
            putBack(lane)
            block(lane.key.flow)
        }
        stalled.removeAll { !$0.isStalled }
    }

    /// The first blocked flows that can go on.
    func blockedFlows(atMost limit: Int, where canGoOn: (Int) -> Bool) -> [Int] {
        var flows: [Int] = []
        for flow in blocked where flows.count < limit && canGoOn(flow) { flows.append(flow) }
        return flows
    }

    /// Whether more blocked flows may be able to go on than were unblocked.
    private(set) var mayUnblockMore = false

    mutating func unblock(_ flows: [Int], areAll: Bool) {
        mayUnblockMore = !areAll
        for flow in flows {
            blockedSet.remove(flow)
            if let position = blocked.firstIndex(of: flow) { blocked.remove(at: position) }
        }
    }
}
