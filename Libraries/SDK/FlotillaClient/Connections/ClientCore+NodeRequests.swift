import FlotillaWire
import NIOCore

/// A request to a node that is waiting for a connection or for its response.
struct PendingRequest {
    var request: NodeRequest
    /// The name of the node for which the request is intended, or `nil` for whichever node is at the address.
    var node: NodeName?
    var deadline: NIODeadline
    var complete: (Result<ClientResponse, FlotillaError>) -> Void
}

extension PendingRequest {
    init(
        request: ClientRequest, deadline: NIODeadline,
        complete: @escaping (Result<ClientResponse, FlotillaError>) -> Void
    ) {
        self.init(request: .plain(request), node: nil, deadline: deadline, complete: complete)
    }
}

extension ClientCore {
    /// Sends a request to the node at `address`, and connects to the node first if necessary.
    func send(
        _ request: ClientRequest, to address: NodeAddress, node: NodeName? = nil, deadline: NIODeadline,
        complete: @escaping (Result<ClientResponse, FlotillaError>) -> Void
    ) {
        send(.plain(request), to: address, node: node, deadline: deadline, complete: complete)
    }

    func send(
        _ request: NodeRequest, to address: NodeAddress, node: NodeName? = nil, deadline: NIODeadline,
        complete: @escaping (Result<ClientResponse, FlotillaError>) -> Void
    ) {
        let pending = PendingRequest(
            request: request, node: node, deadline: deadline, complete: complete)
        guard !isShutDown else {
            complete(.failure(FlotillaError(.shuttingDown, "the client was shut down")))
            return
        }
        let link = connect(link(address, of: node, lane: 0))
        if let connection = link.connection {
            connection.send(pending)
        } else {
            link.waiting.append(pending)
        }
        ensureSweep()
    }

    func receive(_ response: ClientResponse, correlation: UInt64, over connection: NodeConnection) {
        guard let pending = connection.requests.removeValue(forKey: correlation) else {
            if case .error(let error) = response, correlation == 0 {
                connection.close(error)
            } else {
                counters.strayAnswers += 1
            }
            return
        }
        if case .error(let error) = response, !pending.request.isAnswered(by: error) {
            pending.complete(.failure(error))
        } else {
            pending.complete(.success(response))
        }
    }

    func expireRequests(_ link: NodeLink, _ now: NIODeadline) {
        let waiting = link.waiting.filter { $0.deadline <= now }
        link.waiting.removeAll { $0.deadline <= now }
        if !waiting.isEmpty {
            let reason = link.lastError?.message ?? "\(title(of: link.key.address)) was not connected in time"
            for pending in waiting { pending.complete(.failure(FlotillaError(.unreachable, reason))) }
        }
        guard let connection = link.connection else { return }
        let grace: TimeAmount = waitsBehindLongAnswers && connection.watch.isReceivingBulk ? .seconds(60) : .zero
        let late = connection.requests.filter { $0.value.deadline <= now - grace }
        for (number, pending) in late.sorted(by: { $0.key < $1.key }) {
            // Skip a request that is already complete. An earlier callback may have closed the connection, which fails
            // all its requests.
            guard connection.requests.removeValue(forKey: number) != nil else { continue }
            let text =
                "\(title(of: link.key.address)) did not respond in time when it was asked \(pending.request.purpose)"
            pending.complete(.failure(FlotillaError(.timeout, text)))
        }
    }
}
