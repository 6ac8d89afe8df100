import FlotillaKernel
import FlotillaMachine
import FlotillaSimulation
import FlotillaWire

/// The parts of a `TestCluster` that do not depend on the state machine type: the simulated nodes, the client and the
/// checks.
final class TestStage {
    let world: World
    let caller: TestCaller
    /// The serial number of the last command of each session.
    var serials: [SessionID: UInt64] = [:]
    let determinism = DeterminismCheck()
    let rules = RuleCheck()
    let configuration: MachineConfiguration
    /// All state machine types that have been installed on any member.
    private var codes: [ObjectIdentifier: MachineCode] = [:]

    init(_ world: World, _ configuration: MachineConfiguration) {
        self.configuration = configuration
        self.world = world
        caller = TestCaller(world, rules)
        world.handlesEvent = { [rules] event, node in rules.check(event, of: node + 1) }
    }

    deinit { world.finish() }

    func install(_ code: MachineCode, on member: Int) {
        // If the code rejects its configuration, the member reports that error when it starts.
        if let machine = try? code.make() { rules.checkDeclarations(of: machine) }
        codes[code.id] = code
        world.machinesOfNodes[member - 1] = determinism.registry(of: code, for: member)
    }

    /// Compares the states of all running members with the recorded states.
    ///
    /// - Returns: The state of the member that has applied the most entries, and that member's state machine type.
    @discardableResult
    func compareStates() -> (state: StoredState, code: MachineCode)? {
        var latest: (state: StoredState, code: MachineCode)?
        for (host, server) in world.servers(of: 0).sorted(by: { $0.server.applied < $1.server.applied }) {
            guard server.failure == nil, server.hasMachine, let machine = (server.machine as? WrappedMachine)?.machine,
                let code = codes.values.first(where: { $0.state(machine) != nil })
            else { continue }
            latest = determinism.compareState(of: host + 1, machine, code, at: server.applied).map { ($0, code) }
        }
        return latest
    }
}
