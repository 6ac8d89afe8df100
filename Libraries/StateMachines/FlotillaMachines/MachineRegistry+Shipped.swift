import FlotillaMachine

extension MachineRegistry {
    /// The state machines that come with Flotilla: `KeyValue` as `kv`, `Counter` as `counter`, `Queue` as `queue`,
    /// `Locks` as `locks`, and `Tree` as `tree`.
    public static var shipped: MachineRegistry {
        var registry = MachineRegistry()
        registry.register(proven: KeyValue.self)
        registry.register(proven: Counter.self)
        registry.register(proven: Queue.self)
        registry.register(proven: Locks.self)
        registry.register(proven: Tree.self)
        return registry
    }

    /// The state machines that come with Flotilla and your own, each under its `registryName`.
    public static func shipped(and machines: any StateMachine.Type...) -> MachineRegistry {
        var registry: MachineRegistry = shipped
        for machine in machines where !registry.has(machine) { registry.register(machine) }
        return registry
    }

    private func has<Machine: StateMachine>(_ machine: Machine.Type) -> Bool {
        names(of: machine).contains(Machine.registryName)
    }
}
