import FlotillaWire
import NIOCore

/// Dials a client's only endpoint again and again, in case it is a load balancer, and decides when that is in vain.
struct BalancerSearch {
    private static let dialsAtOnce = 3

    /// The first node that the endpoint has led to.
    private var firstNode: NodeName?
    /// Whether it has led to another node, too.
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

    /// Begins a search, or joins the one that is going on.
    ///
    /// - Parameter ended: returned by `end`.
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

/// Reaches nodes through a load balancer when the addresses that they advertise lead nowhere from here.
extension ClientCore {
    /// How long a direct attempt to connect runs alone.
    private static let headStart = TimeAmount.milliseconds(300)

    /// Whether the node of a link may be behind the endpoint.
    func mayBeBehindBalancer(_ link: NodeLink) -> Bool {
        endpoints.count == 1 && configuration.home == nil && link.key.address != endpoints[0]
            && !link.wasReachedDirectly
    }

    /// Tries the endpoint as well if a direct attempt to connect takes long.
    func searchBalancerSoon(beside connection: NodeConnection) {
        eventLoop.assumeIsolated().scheduleTask(in: balancer.isBalancer ? .zero : Self.headStart) { [self] in
            if connection.node == nil, link(of: connection) != nil { searchBalancer {} }
        }
    }

    /// Calls back once no link lacks its node any more, or the search was in vain.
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

    /// Uses a connection for its node, unless that has one already.
    private func adopt(_ spare: NodeConnection, to node: Hello.Node) {
        let lanes = (0..<configuration.connectionsPerNode).map { link(node.address, lane: $0) }
        guard let link = lanes.first(where: { $0.connection == nil }) else { return spare.close(Self.closed) }
        let attempt = link.attempt
        if case .pausing(let timer) = link.state { timer.cancel() }
        link.state = .connecting(spare)
        attempt?.close(Self.closed)
        connection(spare, welcomedBy: node)
    }
}
