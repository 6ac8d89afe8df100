import FlotillaWire
import NIOCore

/// Limits the search for nodes behind a load balancer. The client repeatedly connects to its only endpoint, in case
/// each connection reaches a different node, and this type decides when to give up.
struct BalancerSearch {
    private static let dialsAtOnce = 3

    /// The first node that the client reached through the endpoint.
    private var firstNode: NodeName?
    /// Whether the endpoint has led to at least two different nodes, which shows that it is a load balancer.
    private(set) var isBalancer = false
    private var dialsLeft = 0
    private var openDials = 0
    private var pauseEnd = NIODeadline.distantPast
    private var waiters: [() -> Void] = []

    mutating func reached(_ node: NodeName) {
        if firstNode == nil { firstNode = node }
        guard firstNode != node, !isBalancer else { return }
        (isBalancer, pauseEnd) = (true, .distantPast)
        if dialsLeft + openDials > 0 { dialsLeft += 12 }
    }

    /// Starts a search for nodes behind the endpoint, or joins the search in progress.
    ///
    /// - Parameter ended: A callback that `end()` returns when the search is over.
    mutating func begin(amongNodes count: Int, now: NIODeadline, ended: @escaping () -> Void) {
        if waiters.isEmpty, pauseEnd <= now { dialsLeft = isBalancer ? 4 * max(3, count) : 6 }
        waiters.append(ended)
    }

    mutating func reserveDial() -> Bool {
        guard dialsLeft > 0, openDials < Self.dialsAtOnce else { return false }
        (dialsLeft, openDials) = (dialsLeft - 1, openDials + 1)
        return true
    }

    mutating func dialEnded(now: NIODeadline) {
        openDials -= 1
        if isExhausted, !waiters.isEmpty { pauseEnd = now + .seconds(isBalancer ? 1 : 10) }
    }

    var isExhausted: Bool { dialsLeft == 0 && openDials == 0 }

    mutating func end() -> [() -> Void] {
        dialsLeft = 0
        return exchange(&waiters, with: [])
    }
}

/// Reaches nodes through a load balancer if the client cannot connect to the addresses that the nodes advertise.
extension ClientCore {
    /// How long a direct connection attempt runs before the client also tries to reach the node through the endpoint.
    private static let headStart = TimeAmount.milliseconds(300)

    /// Returns whether the client should also try to reach the link's node through its only endpoint, which may be a
    /// load balancer.
    func mayBeBehindBalancer(_ link: NodeLink) -> Bool {
        endpoints.count == 1 && configuration.home == nil && link.key.address != endpoints[0]
            && !link.wasReachedDirectly
    }

    /// Schedules a search for the node through the endpoint, in case the direct connection attempt is slow.
    func searchBalancerSoon(beside connection: NodeConnection) {
        eventLoop.assumeIsolated().scheduleTask(in: balancer.isBalancer ? .zero : Self.headStart) { [self] in
            if connection.node == nil, link(of: connection) != nil { searchBalancer {} }
        }
    }

    /// Connects to the endpoint repeatedly to reach the nodes behind it. Calls `ended` when no link is still waiting
    /// for such a node, or when the attempts are used up.
    func searchBalancer(then ended: @escaping () -> Void) {
        balancer.begin(amongNodes: max(knownNodes.count, links.count - 1), now: .now(), ended: ended)
        continueBalancerSearch()
    }

    private func continueBalancerSearch() {
        let isNeeded = !isShutDown && links.contains { $0.attempt != nil && mayBeBehindBalancer($0) }
        while isNeeded, balancer.reserveDial() {
            dialSpare(at: endpoints[0]) { [self] spare in
                balancer.dialEnded(now: .now())
                if let spare, let node = spare.node { adopt(spare, to: node) }
                continueBalancerSearch()
            }
        }
        if !isNeeded || balancer.isExhausted { for ended in balancer.end() { ended() } }
    }

    /// Assigns a connection made through the load balancer to the link of the node that it reached. Closes the
    /// connection if that node is already fully connected.
    private func adopt(_ spare: NodeConnection, to node: Hello.Node) {
        let lanes = (0..<configuration.connectionsPerNode).map { link(node.address, lane: $0) }
        guard let link = lanes.first(where: { $0.connection == nil }) else { return spare.close(Self.closed) }
        link.take(spare)
        connection(spare, welcomedBy: node)
    }
}
