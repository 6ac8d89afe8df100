import FlotillaWire
import NIOCore

/// Helpers with which the public API finds individual nodes and sends requests to them.
extension FlotillaClient {
    /// Waits until at least one node is connected, and returns the connected nodes.
    func connectedNodes(
        _ deadline: NIODeadline
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        try await onLoop { core, complete in
            core.waitUntilReachable(deadline: deadline) { result in
                complete(result.map { core.connectedNodes })
            }
        }
    }

    /// Returns all reachable nodes of the fleet, at least one. Unlike `connectedNodes`, also waits for nodes that are
    /// slower to connect, because they may have information that the first nodes lack.
    ///
    /// - Parameter wanted: If this node is found, the call does not wait for the other nodes.
    func reachableNodes(
        _ deadline: NIODeadline, wanting wanted: NodeName? = nil
    ) async throws(FlotillaError) -> [(address: NodeAddress, node: Hello.Node)] {
        try await wholeFleet(deadline, wanting: wanted).connected
    }

    /// Returns the same nodes as `reachableNodes`, together with the nodes that cannot be reached.
    func wholeFleet(
        _ deadline: NIODeadline, wanting wanted: NodeName? = nil
    ) async throws(FlotillaError) -> (connected: [(address: NodeAddress, node: Hello.Node)], silent: [SilentNode]) {
        while true {
            _ = try await connectedNodes(deadline)
            let fleet = try await tryFleet(deadline, wanting: wanted)
            // Try again if the last connection has been lost in the meantime.
            if !fleet.connected.isEmpty { return fleet }
        }
    }

    /// Like `wholeFleet`, but also returns if no node can be reached.
    func tryFleet(
        _ deadline: NIODeadline, wanting wanted: NodeName? = nil
    ) async throws(FlotillaError) -> (connected: [(address: NodeAddress, node: Hello.Node)], silent: [SilentNode]) {
        // Use at most half of the remaining time for connecting, so that the caller has time to send its requests.
        let now = NIODeadline.now()
        let limit = now + min(configuration.connectTimeout.timeAmount, .nanoseconds((deadline - now).nanoseconds / 2))
        return try await onLoop { core, complete in
            core.waitForFleet(wanting: wanted, deadline: limit) {
                complete(.success((core.connectedNodes, core.silentNodes)))
            }
        }
    }

    /// The nodes that can't be reached at the moment.
    func silentNodes() async throws(FlotillaError) -> [SilentNode] {
        try await onLoop { core, complete in complete(.success(core.silentNodes)) }
    }

    /// Returns the address of the node with the given name, and asks the connected nodes if the client does not know
    /// the address.
    func address(of name: NodeName, _ deadline: NIODeadline) async throws -> NodeAddress {
        let connected = try await reachableNodes(deadline, wanting: name)
        if let found = connected.first(where: { $0.node.name == name }) { return found.address }
        let known: NodeAddress? = try await onLoop { core, complete in complete(.success(core.knownNodes[name])) }
        if let known { return known }
        throw FlotillaError(.unreachable, "no node that is connected knows a node named \(name)")
    }

    /// Sends a request to the node at `address`, and returns the response.
    ///
    /// - Parameter node: The name of the node for which the request is intended, or `nil` for whichever node is at the
    ///   address.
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

    /// Sends a request to a member's node.
    func send(
        _ request: ClientRequest, to member: Member, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse {
        try await send(request, to: member.address, of: member.id.node, deadline)
    }

    /// Sends a request to the connected nodes and returns the first response. Retries until the deadline if the
    /// connections are lost.
    func askAnyNode(_ request: FleetRequest, _ deadline: NIODeadline) async throws -> FleetResponse {
        while true {
            _ = try await connectedNodes(deadline)
            do throws(FlotillaError) {
                return try await onLoop { core, complete in
                    core.sendToAnyNode(.fleet(request), deadline: deadline, complete: complete)
                }.fleet()
            } catch {
                guard error.code == .unreachable || error.code == .outcomeUnknown, deadline > .now() else {
                    throw error
                }
            }
            try await pause(before: deadline)
        }
    }

    /// Sends a fleet request to the node at `address`, and returns the response.
    func ask(
        _ request: FleetRequest, at address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) -> ClientResponse {
        try await send(.fleet(request), to: address, of: node, deadline)
    }

    /// Calls `ask` for several nodes concurrently, so that an unresponsive node does not delay the requests to the
    /// other nodes.
    ///
    /// - Returns: The value or the error for each node, in the order of `nodes`.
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
        // This sleep is a backoff between retries, so there is no event to wait for.
        try await Task.sleep(for: .nanoseconds(max(0, min(pause, (deadline - .now()).nanoseconds))))
    }

    func timeLeft(until deadline: NIODeadline) -> Duration {
        .nanoseconds(max(0, (deadline - .now()).nanoseconds))
    }
}

/// The result of a request to one node: a value or an error.
struct NodeAnswer<Value: Sendable>: Sendable {
    var node: Hello.Node
    var address: NodeAddress
    var result: Result<Value, any Error>

    /// The value that the node returned, or `nil` if the request failed.
    var value: Value? { try? result.get() }

    /// The node and the reason for the failure, or `nil` if the request succeeded.
    var silence: SilentNode? {
        guard case .failure(let error) = result else { return nil }
        return SilentNode(name: node.name, address: address, reason: error.reasonOfEnd)
    }
}

extension FleetResponse {
    /// The error to throw if this response has the wrong type for its request.
    var unexpected: FlotillaError { ClientResponse.fleet(self).unexpected }
}

extension ClientResponse {
    /// Returns the contained `FleetResponse`, or throws if the response has another type.
    func fleet() throws(FlotillaError) -> FleetResponse {
        guard case .fleet(let response) = self else { throw unexpected }
        return response
    }
    /// The error to throw if this response has the wrong type for its request.
    var unexpected: FlotillaError {
        FlotillaError(.internalError, "the node responded with a frame of type \(frameType)")
    }
}

extension FlotillaError {
    /// This error with `timeout` converted to `outcomeUnknown`. Use it for requests that change state, because the node
    /// may have executed a request that timed out.
    var treatingTimeoutAsUnknown: FlotillaError {
        code == .timeout
            ? FlotillaError(.outcomeUnknown, "the request may or may not have taken effect: \(message)") : self
    }
}

extension Error {
    /// A description of why a call failed, for inclusion in another error's message.
    var reasonOfEnd: String {
        if let error = self as? FlotillaError { return error.message }
        return self is CancellationError ? "the task was cancelled" : "\(self)"
    }

    /// Whether this error shows that the last request was not executed. Earlier requests of the same call may still
    /// have been executed.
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
