import FlotillaClient
import FlotillaWire
import Foundation
import Logging

/// Discovers the nodes and collects their metrics. Concurrent callers share one round of requests, so additional
/// scrapers put no extra load on the nodes.
actor FleetWatcher {
    /// How long a result is reused for later callers.
    private static let freshness = Duration.milliseconds(500)
    /// A discovered node is dropped if it has neither responded nor been listed as a peer for this long.
    private static let memory = Duration.seconds(3_600)

    /// A node that the watcher queries.
    private struct Known {
        var name: String?
        var isEndpoint: Bool
        /// When the node last responded, or was last listed as a peer by another node.
        var namedAt: ContinuousClock.Instant
    }

    private let endpoints: [NodeAddress]
    private let certsDirectory: String?
    private let timeout: Duration
    private var client: FlotillaClient?
    private var known: [NodeAddress: Known]
    /// The most recent result, and the time at which it was collected, by the monotonic clock.
    private var latest: (fleet: Fleet, at: ContinuousClock.Instant)?
    private var running: Task<Fleet, Never>?
    private var ledger = CounterLedger()
    private var failures: FailureLog

    /// Creates a watcher, which connects to the nodes on first use.
    ///
    /// - Parameters:
    ///   - certsDirectory: the directory with the client certificate; `nil` for unencrypted connections.
    ///   - timeout: how long to wait for a node's response.
    init(endpoints: [NodeAddress], certsDirectory: String?, timeout: Duration, logger: Logger) {
        self.endpoints = endpoints
        self.certsDirectory = certsDirectory
        self.timeout = timeout
        failures = FailureLog(logger)
        known = [:]
        for address in endpoints { known[address] = Known(name: nil, isEndpoint: true, namedAt: .now) }
    }

    /// Returns the status of the fleet. Reuses a result that is less than `freshness` old, or that is currently being
    /// collected.
    func fleet() async -> Fleet {
        if let latest, ContinuousClock.now - latest.at < Self.freshness { return latest.fleet }
        if let running { return await running.value }
        let task = Task { await look() }
        running = task
        let fleet = await task.value
        running = nil
        latest = (fleet, .now)
        return fleet
    }

    /// Closes the connections to the nodes.
    func shutDown() async {
        await client?.shutdown()
        client = nil
    }

    private func look() async -> Fleet {
        let began = ContinuousClock.now
        let client: Result<FlotillaClient, FlotillaError>
        do { client = .success(try await connected()) } catch { client = .failure(error) }
        // Fetch the cluster list concurrently with the metrics, so that an unresponsive node costs only one timeout.
        async let listing = identities(client)
        var nodes: [Fleet.Node] = []
        // Query in two rounds. The second round queries the peers that the first round has discovered.
        var asked: Set<NodeAddress> = []
        for _ in 0..<2 {
            let addresses = known.keys.filter { !asked.contains($0) }
            guard !addresses.isEmpty else { break }
            asked.formUnion(addresses)
            nodes += await ask(addresses, client)
            learn(from: nodes)
        }
        dropForgotten(&nodes)
        let all = named(nodes).map { node in
            var node = node
            if let overview = node.overview { node.retired = ledger.retired(of: node.name, overview) }
            return node
        }
        ledger.keep(Set(all.map(\.name)))
        let (identities, cause) = await listing
        // If no node responds, the cluster list must fail too, so don't log that failure separately.
        let listed = all.contains(where: \.isUp) ? [("the list of clusters", cause)] : []
        failures.record(all.map { ("the metrics of the node at \($0.address)", $0.failure) } + listed)
        return Fleet(
            nodes: all, time: .now, seconds: (ContinuousClock.now - began) / .seconds(1), identities: identities)
    }

    /// Fetches the cluster list, as `flotilla cluster list` does. If that fails, returns the previous list and the
    /// cause of the failure.
    private func identities(
        _ client: Result<FlotillaClient, FlotillaError>
    ) async -> (ClusterIdentities, failure: String?) {
        do { return (ClusterIdentities(try await client.get().clusterList(timeout: timeout)), nil) } catch {
            return (latest?.fleet.identities ?? ClusterIdentities(), "\(error)")
        }
    }

    private func ask(_ addresses: [NodeAddress], _ made: Result<FlotillaClient, FlotillaError>) async -> [Fleet.Node] {
        let client: FlotillaClient
        do { client = try made.get() } catch {
            return addresses.map { Fleet.Node(name: name(of: $0), address: $0, failure: error.message) }
        }
        let timeout = timeout
        return await withTaskGroup(of: Fleet.Node.self) { group in
            for address in addresses {
                let name = name(of: address)
                group.addTask { await Self.ask(address, name, client, timeout) }
            }
            var nodes: [Fleet.Node] = []
            for await node in group { nodes.append(node) }
            return nodes
        }
    }

    private static func ask(
        _ address: NodeAddress, _ name: String, _ client: FlotillaClient, _ timeout: Duration
    ) async -> Fleet.Node {
        do {
            let overview = try await client.overview(at: address, timeout: timeout)
            return Fleet.Node(name: overview.node.name.description, address: address, overview: overview)
        } catch {
            return Fleet.Node(name: name, address: address, failure: "\(error)")
        }
    }

    private func connected() async throws(FlotillaError) -> FlotillaClient {
        if let client { return client }
        var configuration = ClientConfiguration()
        configuration.timeout = timeout
        configuration.certsDirectory = certsDirectory
        let made = try await FlotillaClient.connect(to: endpoints, configuration: configuration)
        client = made
        return made
    }

    private func name(of address: NodeAddress) -> String { known[address]?.name ?? address.description }

    /// Updates the known names and addresses of nodes from the responses, including the peers that each node lists.
    private func learn(from nodes: [Fleet.Node]) {
        var places: [String: NodeAddress] = [:]
        for node in nodes {
            guard let overview = node.overview else { continue }
            known[node.address]?.name = node.name
            known[node.address]?.namedAt = .now
            places[node.name] = node.address
            for peer in overview.peers {
                let name = peer.name.description
                // Skip a peer that already responds at a different address, so that it is not queried twice.
                guard
                    !known.contains(where: {
                        $0.value.name == name && $0.key != peer.address && isAnswering($0.key, nodes)
                    })
                else { continue }
                known[peer.address, default: Known(name: name, isEndpoint: false, namedAt: .now)].namedAt = .now
                if known[peer.address]?.name == nil { known[peer.address]?.name = name }
            }
        }
        forget(places)
    }

    /// Drops unresponsive nodes that were removed with `node forget`, unless they are configured as endpoints.
    private func dropForgotten(_ nodes: inout [Fleet.Node]) {
        let forgotten = nodes.filter { node in
            !node.isUp && known[node.address]?.isEndpoint == false && Fleet.isForgotten(node.name, by: nodes)
        }.map(\.address)
        for address in forgotten { known[address] = nil }
        nodes.removeAll { forgotten.contains($0.address) }
    }

    private func isAnswering(_ address: NodeAddress, _ nodes: [Fleet.Node]) -> Bool {
        nodes.contains { $0.address == address && $0.isUp }
    }

    /// Drops the addresses of nodes that now respond at a different address, or that have not been seen for `memory`.
    /// Configured endpoints are kept.
    private func forget(_ places: [String: NodeAddress]) {
        for (address, node) in known where !node.isEndpoint {
            let hasMoved = node.name.flatMap { places[$0] }.map { $0 != address } ?? false
            if hasMoved || ContinuousClock.now - node.namedAt > Self.memory { known[address] = nil }
        }
    }

    /// Returns one entry per node name, sorted by name. A node may have been queried twice: at an endpoint, and at the
    /// address that its peers use.
    private func named(_ nodes: [Fleet.Node]) -> [Fleet.Node] {
        var best: [String: Fleet.Node] = [:]
        // Sort by address, so that every scrape chooses the same address for a node.
        for var node in nodes.sorted(by: { $0.address.description < $1.address.description }) {
            if !node.isUp { node.name = name(of: node.address) }
            if let other = best[node.name], other.isUp || !node.isUp { continue }
            best[node.name] = node
        }
        return best.values.sorted { $0.name < $1.name }
    }
}
