import Foundation

/// Caches the latest `FleetView` for all browsers that have the status page open.
///
/// Querying a large fleet, or a fleet with an unresponsive node, takes seconds. In that case, a request immediately
/// gets the cached view, and the next view is built in the background.
actor FleetViews {
    /// If the last view took longer than this to build, requests get the cached view instead of waiting for a new view.
    private let timeout: Duration
    /// The maximum age of a cached view that is still served. A view gets this old only if no browser has had the page
    /// open.
    private static let oldest = Duration.seconds(60)

    struct Made: Sendable {
        let fleet: Fleet
        let view: FleetView
    }

    private let look: @Sendable () async -> Fleet
    private var latest: (made: Made, at: ContinuousClock.Instant, took: Duration)?
    private var making: Task<Made, Never>?

    init(timeout: Duration = .milliseconds(500), look: @escaping @Sendable () async -> Fleet) {
        self.timeout = timeout
        self.look = look
    }

    func current() async -> Made {
        guard let latest, latest.took > timeout, .now - latest.at < Self.oldest else { return await make().value }
        // Wait as long as the last refresh took before starting the next, so that the nodes are queried at most half of
        // the time.
        if .now - latest.at >= latest.took { _ = make() }
        return latest.made
    }

    private func make() -> Task<Made, Never> {
        if let making { return making }
        // Use a detached task, so that the actor can serve requests while the view is computed.
        let task = Task.detached { [look] in
            let began = ContinuousClock.now
            let fleet = await look()
            let made = Made(fleet: fleet, view: FleetView(fleet))
            await self.finish(made, after: .now - began)
            return made
        }
        making = task
        return task
    }

    private func finish(_ made: Made, after time: Duration) { (latest, making) = ((made, .now, time), nil) }
}
