import Foundation

/// The latest view of the fleet, for all who have the page open.
///
/// Asking a large fleet, or one with a silent node, takes seconds. Then a request gets the last view at once, and the next is
/// made in the background.
actor FleetViews {
    /// A view that takes longer than this to make is not waited for.
    private let patience: Duration
    /// An older view is not shown: nobody has had the page open meanwhile.
    private static let oldest = Duration.seconds(60)

    struct Made: Sendable {
        let fleet: Fleet
        let view: FleetView
    }

    private let look: @Sendable () async -> Fleet
    private var latest: (made: Made, at: ContinuousClock.Instant, took: Duration)?
    private var making: Task<Made, Never>?

    init(patience: Duration = .milliseconds(500), look: @escaping @Sendable () async -> Fleet) {
        self.patience = patience
        self.look = look
    }

    func current() async -> Made {
        guard let latest, latest.took > patience, .now - latest.at < Self.oldest else { return await make().value }
        // The nodes get as much rest as they have had work.
        if .now - latest.at >= latest.took { _ = make() }
        return latest.made
    }

    private func make() -> Task<Made, Never> {
        if let making { return making }
        // Detached, so that the actor answers while the view is computed.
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
