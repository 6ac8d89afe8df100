/// The complete input of a simulation: its options and its faults.
///
/// A seed determines the plan. Removing faults changes no other random choice, so a failing plan can be minimized.
package struct Plan: Equatable, Sendable {
    /// From this seed on, state machines run on worker threads.
    package static let firstSeedWithWorkers: UInt64 = 1_000_000

    package var seed: UInt64
    /// The only kind of scripted scenario (`Scenario`) that the simulation runs, or `nil` to allow any kind.
    package var scenario: Scenario.Kind?
    package var options: WorldOptions
    package var faults: [PlannedFault]

    /// Generates the plan for a seed.
    package init(seed: UInt64, scenario: Scenario.Kind? = nil) {
        self.seed = seed
        self.scenario = scenario
        options = WorldOptions(seed: seed, scenario: scenario)
        if seed >= Self.firstSeedWithWorkers, !options.isForLoad {
            var random = Randomness.of("workers", seed: seed)
            options.machineThreads = random.number(1...4)
        }
        guard options.scenarios.first?.kind != .fleetFaults else {
            faults = FleetFault.draw(seed: seed)
            return
        }
        var drawer = FaultDrawer(seed: seed, options: options)
        faults = options.isForLoad || options.heals ? [] : drawer.draw()
        guard !faults.isEmpty else { return }
        var lastingFaults = LastingFaultDrawer(seed: seed, options: options)
        faults = (faults + lastingFaults.draw()).sorted { ($0.time, $0.number) < ($1.time, $1.number) }
    }

    /// Creates a plan from explicit options and faults. `times` gives the time of each fault, which defaults to 0.
    package init(seed: UInt64, options: WorldOptions, faults: [Fault] = [], times: [UInt64] = []) {
        self.seed = seed
        self.options = options
        self.faults = faults.indices.map {
            PlannedFault(number: $0, time: $0 < times.count ? times[$0] : 0, fault: faults[$0])
        }
    }

    /// Returns a copy that has only the faults with these numbers.
    package func keeping(_ numbers: Set<Int>) -> Plan {
        var smaller = self
        smaller.faults = faults.filter { numbers.contains($0.number) }
        return smaller
    }
}
