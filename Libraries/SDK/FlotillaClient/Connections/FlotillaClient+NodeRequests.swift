import FlotillaWire
import NIOCore

/// Requests to single nodes, used by the public calls.
extension FlotillaClient {
    /// The connected nodes. Waits for the first one.
    func connectedNodes(
        _ deadline: NIODeadline
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        try await onLoop { core, complete in
            core.waitUntilReachable(deadline: deadline) { result in
                complete(result.map { core.connectedNodes })
            }
        }
    }

    /// All nodes of the fleet that can be reached, at least one. Unlike `connectedNodes`, it also waits for slower
    /// nodes, which may know something that the first ones don't.
    ///
    /// - Parameter wanted: if this node is found, the call does not wait for the others.
    func reachableNodes(
        _ deadline: NIODeadline, wanting wanted: NodeName? = nil
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        try await wholeFleet(deadline, wanting: wanted).connected
    }

    /// As `reachableNodes`, with the nodes that can't be reached.
    func wholeFleet(
        _ deadline: NIODeadline, wanting wanted: NodeName? = nil
    ) async throws(FlotillaError) -> (connected: [(address: NodeAddress, node: Hello.Node)], silent: [SilentNode]) {
        while true {
            _ = try await connectedNodes(deadline)
            // Leaves half of the time to ask the nodes afterwards.
            let now = NIODeadline.now()
            let limit =
                now + min(configuration.connectTimeout.timeAmount, .nanoseconds((deadline - now).nanoseconds / 2))
            let fleet: ([(address: NodeAddress, node: Hello.Node)], [SilentNode]) = try await onLoop {
                core, complete in
                core.waitForFleet(wanting: wanted, deadline: limit) {
                    complete(.success((core.connectedNodes, core.silentNodes)))
                }
            }
            // The last connection may have been lost by now.
            if !fleet.0.isEmpty { return fleet }
        }
    }

    /// The nodes that can't be reached at the moment.
    func silentNodes() async throws(FlotillaError) -> [SilentNode] {
        try await onLoop { core, complete in complete(.success(core.silentNodes)) }
    }

    /// The address of a node, as the client or a connected node knows it.
    func address(of name: NodeName, _ deadline: NIODeadline) async throws -> NodeAddress {
        let connected = try await reachableNodes(deadline, wanting: name)
        if let found = connected.first(where: { $0.node.name == name }) { return found.address }
        let known: NodeAddress? = try await onLoop { core, complete in complete(.success(core.knownNodes[name])) }
        if let known { return known }
        // Nodes of an older release tell about other nodes only in their overview.
        var silent: [String] = []
        for (position, (address, _)) in connected.enumerated() {
            // A node that does not answer must not use up the time for the others.
            let share = TimeAmount.nanoseconds((deadline - .now()).nanoseconds / Int64(connected.count - position + 1))
            do {
                let overview = try await overview(at: address, .now() + share)
                if let peer = overview.peers.first(where: { $0.name == name }) { return peer.address }
            } catch { silent.append("\(address): \(error)") }
        }
        let rest = silent.isEmpty ? "" : "; no response from \(silent.joined(separator: "; "))"
        throw FlotillaError(.unreachable, "no node that is connected knows a node named \(name)\(rest)")
    }

    /// Sends a request to a node, and returns the answer.
    ///
    /// - Parameter node: the node that must answer; `nil` for any node at the address.
    func send(
        _ request: ClientRequest, to address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse {
        try await send(.plain(request), to: address, of: node, deadline)
    }

    func send(
        _ request: NodeRequest, to address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse {
        try await onLoop { core, complete in
            core.send(request, to: address, node: node, deadline: deadline, complete: complete)
        }
    }

    /// Sends a request to whichever connected node answers it first, and again if the connections are lost.
    ///
    /// - Returns: `nil` if the nodes have an earlier release, which does not know the request.
    func askAnyNode(_ request: FleetRequest, _ deadline: NIODeadline) async throws -> FleetResponse? {
        while true {
            _ = try await connectedNodes(deadline)
            do throws(FlotillaError) {
                return try await onLoop { core, complete in
                    core.sendToAnyNode(.fleet(request), deadline: deadline, complete: complete)
                }.fleet()
            } catch {
                if error.code == .unsupported { return nil }
                guard error.code == .unreachable || error.code == .outcomeUnknown, deadline > .now() else {
                    throw error
                }
            }
            try await pause(before: deadline)
        }
    }

    /// Sends a request to a node.
    ///
    /// - Returns: `nil` if the node has an earlier release, which does not know the request.
    func ask(
        _ request: FleetRequest, at address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse? {
        do { return try await send(.fleet(request), to: address, of: node, deadline) } catch {
            guard error.code == .unsupported else { throw error }
            return nil
        }
    }

    /// Asks several nodes at the same time, so that one which does not answer delays no other.
    ///
    /// - Returns: what came of it, in the order of the nodes.
    func askEach<Value: Sendable>(
        _ nodes: [(address: NodeAddress, node: Hello.Node)],
        _ ask: @escaping @Sendable (NodeAddress) async throws -> Value
    ) async -> [NodeAnswer<Value>] {
        await withTaskGroup(of: (Int, NodeAnswer<Value>).self) { group in
            for (place, (address, node)) in nodes.enumerated() {
                group.addTask {
                    let result: Result<Value, any Error>
                    do { result = .success(try await ask(address)) } catch { result = .failure(error) }
                    return (place, NodeAnswer(node: node, address: address, result: result))
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }

    /// Pauses before a retry, but not beyond the deadline.
    func pause(before deadline: NIODeadline) async throws {
        let minimum = configuration.minimumBackOff.timeAmount.nanoseconds
        let pause = Int64.random(in: minimum / 2...minimum * 2)
        // A back-off: only time has to pass.
        try await Task.sleep(for: .nanoseconds(max(0, min(pause, (deadline - .now()).nanoseconds))))
    }

    func timeLeft(until deadline: NIODeadline) -> Duration {
        .nanoseconds(max(0, (deadline - .now()).nanoseconds))
    }
}

/// What came of a question to a node.
struct NodeAnswer<Value: Sendable>: Sendable {
    var node: Hello.Node
    var address: NodeAddress
    var result: Result<Value, any Error>

    /// The answer; `nil` if there is none.
    var value: Value? { try? result.get() }

    /// Why there is no answer; `nil` if there is one.
    var silence: SilentNode? {
        guard case .failure(let error) = result else { return nil }
        return SilentNode(name: node.name, address: address, reason: error.reasonOfEnd)
    }
}

extension FleetResponse {
    /// The error for an answer of the wrong type.
    var unexpected: FlotillaError { ClientResponse.fleet(self).unexpected }
}

extension ClientResponse {
    /// The answer to a `FleetRequest`.
    func fleet() throws(FlotillaError) -> FleetResponse {
        guard case .fleet(let response) = self else { throw unexpected }
        return response
    }
    /// The error for an answer of the wrong type.
    var unexpected: FlotillaError {
        FlotillaError(.internalError, "the node responded with a frame of type \(frameType)")
    }
}

extension FlotillaError {
    /// The error for a request that changes something. After a timeout it is unknown whether the node has carried it
    /// out.
    var treatingTimeoutAsUnknown: FlotillaError {
        code == .timeout
            ? FlotillaError(.outcomeUnknown, "the request may or may not have taken effect: \(message)") : self
    }
}

extension Error {
    /// Why a call has ended, for the message of another error.
    var reasonOfEnd: String {
        if let error = self as? FlotillaError { return error.message }
        return self is CancellationError ? "the task was cancelled" : "\(self)"
    }

    /// Whether it says that a request was not carried out. If the call has made earlier requests, it does not hold for
    /// these.
    var saysNotDone: Bool {
        guard let error = self as? FlotillaError else { return true }
        return error.isCertainlyNotApplied || error.code == .unreachable || error.code == .forbidden
    }
}

extension NIODeadline {
    /// The timeout to send to a node, in milliseconds. It is a little shorter than the time left, so that the node's
    /// error arrives before the deadline.
    var millisecondsLeft: UInt32 {
        let left = max(0, (self - .now()).nanoseconds) / 1_000_000
        return UInt32(clamping: left - min(left / 10, 300))
    }
}
