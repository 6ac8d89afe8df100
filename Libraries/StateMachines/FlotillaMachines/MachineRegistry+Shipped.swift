import FlotillaMachine

extension MachineRegistry {
    /// A registry of the built-in state machines.
    ///
    /// The registry contains `KeyValue` as `kv`, `Counter` as `counter`, `Queue` as `queue`, `Locks` as `locks`, and
    /// `Tree` as `tree`.
    public static var shipped: MachineRegistry {
        var registry = MachineRegistry()
        registry.register(proven: KeyValue.self)
        registry.register(proven: Counter.self)
        registry.register(proven: Queue.self)
        registry.register(proven: Locks.self)
        registry.register(proven: Tree.self)
        return registry
    }

    /// Returns a registry of the built-in state machines and your own state machines.
    ///
    /// Each type is registered under its `registryName`. A type that uses the name of a built-in state machine replaces
    /// the built-in state machine.
    public static func shipped(and machines: any StateMachine.Type...) -> MachineRegistry {
        var registry: MachineRegistry = shipped
        for machine in machines where !registry.has(machine) { registry.register(machine) }
        return registry
    }

    private func has<Machine: StateMachine>(_ machine: Machine.Type) -> Bool {
        names(of: machine).contains(Machine.registryName)
    }
}
