import FlotillaWire
import NIOCore

/// A request that any node can serve. Because a connected node may be suspended, the client also asks the next node if
/// a response is slow. The first successful response wins.
private final class HedgedRequest {
    let request: ClientRequest
    let deadline: NIODeadline
    /// The nodes that were not asked yet.
    var rest: ArraySlice<NodeAddress>
    /// The number of nodes that were asked and have not responded yet.
    var open = 0
    /// The timer that sends the request to the next node.
    var next: Scheduled<Void>?
    /// The completion handler, or `nil` after it has been called.
    var complete: ((Result<ClientResponse, FlotillaError>) -> Void)?

    init(
        _ request: ClientRequest, to nodes: [NodeAddress], deadline: NIODeadline,
        complete: @escaping (Result<ClientResponse, FlotillaError>) -> Void
    ) {
        self.request = request
        self.deadline = deadline
        self.complete = complete
        rest = nodes[...]
    }
}

extension ClientCore {
    /// How long to wait for a node's response before also asking the next node.
    private static let hedgeDelay = TimeAmount.milliseconds(200)

    /// Sends a request to the connected nodes in turn, until one node responds successfully. The request must be
    /// idempotent.
    ///
    /// - Parameter complete: Called with the first successful response, or with the last error if all nodes fail.
    func sendToAnyNode(
        _ request: ClientRequest, deadline: NIODeadline,
        complete: @escaping (Result<ClientResponse, FlotillaError>) -> Void
    ) {
        let nodes = connectedNodes.map(\.address)
        guard !nodes.isEmpty else { return complete(.failure(FlotillaError(.unreachable, "no node is connected"))) }
        let ordered = nodes.filter { $0 == quickestNode } + nodes.filter { $0 != quickestNode }
        askNext(HedgedRequest(request, to: ordered, deadline: deadline, complete: complete))
    }

    private func askNext(_ hedged: HedgedRequest) {
        hedged.next?.cancel()
        guard hedged.complete != nil, let address = hedged.rest.popFirst() else { return }
        hedged.open += 1
        if !hedged.rest.isEmpty {
            hedged.next = eventLoop.assumeIsolated().scheduleTask(in: Self.hedgeDelay) { self.askNext(hedged) }
        }
        send(hedged.request, to: address, deadline: hedged.deadline) { result in
            hedged.open -= 1
            guard let complete = hedged.complete else { return }
            if case .success = result {
                self.quickestNode = address
            } else if hedged.open > 0 || !hedged.rest.isEmpty {
                return self.askNext(hedged)
            }
            hedged.complete = nil
            hedged.next?.cancel()
            complete(result)
        }
    }
}
