import FlotillaClient
import FlotillaWire
import Foundation
import Logging

/// Discovers the nodes and collects their metrics. Concurrent callers share one round of requests, so additional
/// scrapers put no extra load on the nodes.
actor FleetWatcher {
    /// How long a result is reused for later callers.
    private static let freshness = Duration.milliseconds(500)

    private let endpoints: [NodeAddress]
    private let certsDirectory: String?
    private let timeout: Duration
    private var client: FlotillaClient?
    /// The most recent result, and the time at which it was collected, by the monotonic clock.
    private var latest: (fleet: Fleet, at: ContinuousClock.Instant)?
    private var running: Task<Fleet, Never>?
    /// The last roster that could be read. It says which nodes belong to the fleet while no node responds.
    private var roster: Roster?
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
        let observation = await observe()
        var fleet = Fleet(observation, seconds: (ContinuousClock.now - began) / .seconds(1))
        for (position, node) in fleet.nodes.enumerated() {
            if let overview = node.overview { fleet.nodes[position].retired = ledger.retired(of: node.name, overview) }
        }
        ledger.keep(Set(fleet.nodes.map(\.name)))
        failures.record(
            fleet.nodes.map { ("the metrics of the node at \($0.address)", $0.failure) }
                + [("the list of clusters", observation.gaps.first)])
        return fleet
    }

    private func observe() async -> FleetObservation {
        do {
            let client = try await connected()
            var observation = await client.observe(.all).observation
            roster = observation.roster ?? roster
            observation.roster = roster
            await client.addLostClusters(to: &observation)
            return observation
        } catch {
            return FleetObservation(
                nodes: [], silent: endpoints.map { .init(name: nil, address: $0, reason: error.message) })
        }
    }

    private func connected() async throws(FlotillaError) -> FlotillaClient {
        if let client { return client }
        var configuration = ClientConfiguration()
        configuration.timeout = timeout
        configuration.isOperator = true
        configuration.certsDirectory = certsDirectory
        let made = try await FlotillaClient.connect(to: endpoints, configuration: configuration)
        client = made
        return made
    }
}
