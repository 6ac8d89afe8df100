import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Waits until a node is ready: it runs on the disk that the fleet counts on, and has its vote and has caught up in every
    /// cluster that counts on it. A node that was ready once stays so until it restarts.
    ///
    /// - Parameter name: the node; `nil` for the one at the client's first endpoint.
    /// - Throws: `FlotillaError` with `notUpToDate` and what is missing; `unreachable`; `unsupported` if the node has a release
    ///   before 0.4.
    public func waitUntilReady(_ name: NodeName? = nil, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let address = if let name { try await address(of: name, deadline) } else { try await endpoints()[0] }
        while true {
            do { return try await perform(.awaitReadiness(store: nil), at: address, of: name, deadline) } catch {
                // A node lets a request wait for a minute at most.
                guard error.code == .notUpToDate, deadline - .now() > .seconds(1) else { throw error }
            }
        }
    }

    /// Frees the name of a cluster whose data is gone for good, so that a new, empty cluster can get it.
    ///
    /// - Parameter isForced: whether to do so although nodes are silent. If one returns with the cluster, two clusters may have
    ///   the name.
    /// - Throws: `FlotillaError` with `refused` if a node has a server of the name or is silent; `unknownCluster` if the name
    ///   is free.
    public func forgetCluster(_ name: ClusterName, isForced: Bool = false, timeout: Duration? = nil) async throws {
        let deadline = deadline(timeout)
        let address = try await connectedNodes(deadline)[0].address
        do { try await perform(.forgetCluster(name, isForced: isForced), at: address, deadline) } catch {
            throw error.treatingTimeoutAsUnknown
        }
    }

    /// The clusters that the catalogue knows, and of which no node has a server. They must be restored or forgotten.
    ///
    /// - Parameter seen: clusters that the caller has just found. If they are all, the nodes are not asked for theirs again.
    /// - Throws: `FlotillaError` with `noLeader` if the catalogue does not answer; `unreachable` if a node is silent.
    package func lostClusters(besides seen: [ClusterName]) async throws -> [ClusterName] {
        let suspects = try await registeredNames().subtracting(seen)
        guard !suspects.isEmpty else { return [] }
        // A cluster may just have been started or deleted. So it must be registered both before and after the nodes deny it.
        let list = try await clusterList()
        guard list.silent.isEmpty else { throw FlotillaError(.unreachable, "a node has stopped responding") }
        return suspects.subtracting(list.clusters.map(\.name)).intersection(try await registeredNames()).sorted()
    }

    /// Only the node that leads the catalogue answers. A fleet without a catalogue has no names.
    private func registeredNames() async throws -> Set<ClusterName> {
        let deadline = deadline(nil)
        let (connected, _) = try await wholeFleet(deadline)
        let answers = await askEach(connected) { address in
            var names: [ClusterName] = []
            while true {
                let request = HealingRequest(.listNames(after: names.last), timeoutMilliseconds: 0)
                let response = try await self.send(.healing(request), to: address, deadline)
                guard case .clusters(let page) = response else { throw response.unexpected }
                names += page.clusters.map(\.name)
                guard page.more, !page.clusters.isEmpty else { return names }
            }
        }
        let lists = answers.compactMap(\.value)
        let hasCatalogue = answers.contains { answer in
            guard case .failure(let error) = answer.result else { return true }
            return (error as? FlotillaError)?.code != .unsupported
        }
        guard !lists.isEmpty || !hasCatalogue else {
            throw FlotillaError(.noLeader, "the catalogue of names does not respond")
        }
        return Set(lists.joined())
    }

    func perform(
        _ action: HealingRequest.Action, at address: NodeAddress, of node: NodeName? = nil, _ deadline: NIODeadline
    ) async throws(FlotillaError) {
        let request = HealingRequest(action, timeoutMilliseconds: deadline.millisecondsLeft)
        let response: ClientResponse
        do { response = try await send(.healing(request), to: address, of: node, deadline) } catch {
            guard error.code == .unsupported else { throw error }
            throw FlotillaError(
                .unsupported,
                "the node at \(address) has an earlier release, and can't be asked \(NodeRequest.healing(request).purpose)"
            )
        }
        guard case .done = response else { throw response.unexpected }
    }

    func endpoints() async throws(FlotillaError) -> [NodeAddress] {
        try await onLoop { core, complete in complete(.success(core.endpoints)) }
    }
}
