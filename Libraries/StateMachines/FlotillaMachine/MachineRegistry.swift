import FlotillaWire

/// The state machines that a node can run, by name.
///
/// Every cluster stores the name of its machine, on disk and on the wire. So a name must stay the same for as long as
/// such a cluster exists. All nodes with members of a cluster must have its machine registered.
public struct MachineRegistry: Sendable {
    private var factories: [String: @Sendable (MachineConfiguration) throws -> sending HostedMachine] = [:]
    private var ranges: [String: ClosedRange<MachineVersion>] = [:]
    private var types: [String: ObjectIdentifier] = [:]
    /// The machines that are known to be deterministic.
    private var proven: Set<String> = []

    /// The machines that only the node itself uses.
    private var hidden: Set<String> = []

    /// The types that have got a name only because it is the name of the type.
    private var namesakes: [String: [any Any.Type]] = [:]

    /// An empty registry.
    public init() {}

    /// Registers a machine under its `registryName`. Replaces a machine that has the name already.
    ///
    /// If two types have the same default name, such as `Visits.Machine` and `Quota.Machine`, no node starts with this registry.
    public mutating func register<Machine: StateMachine>(_ type: Machine.Type) {
        let name = Machine.registryName
        let others = namesakes[name, default: []].filter { $0 != type }
        register(type, as: name)
        if name == String(describing: type) { namesakes[name] = others + [type] }
    }

    /// Throws if one type would take over the clusters of another by accident.
    package func checkNames() throws(FlotillaError) {
        guard let (name, types) = namesakes.filter({ $0.value.count > 1 }).min(by: { $0.key < $1.key }) else { return }
        throw FlotillaError(
            .invalidArgument,
            """
            the state machines \(types.map { String(reflecting: $0) }.joined(separator: " and ")) share the name \
            '\(name)', so one would run on the other's data. Give the new one its own `static var registryName`
            """)
    }

    /// Registers a machine under a name. Replaces a machine that has the name already.
    public mutating func register<Machine: StateMachine>(_ type: Machine.Type, as name: String) {
        proven.remove(name)
        namesakes[name] = nil
        ranges[name] = Machine.versions
        types[name] = ObjectIdentifier(type)
        factories[name] = { MachineHost(try Machine(configuration: $0), aux: Machine.makeAux(configuration: $0)) }
    }

    /// Registers a machine with a host of its own instead of `MachineHost`.
    package mutating func register(
        _ name: String, versions: ClosedRange<MachineVersion> = 0...0,
        _ make: @escaping @Sendable (MachineConfiguration) throws -> sending HostedMachine
    ) {
        proven.remove(name)
        ranges[name] = versions
        types[name] = nil
        factories[name] = make
    }

    /// Registers a machine that is known to be deterministic. If a member's replies differ from those of others, the
    /// fault is elsewhere.
    package mutating func register<Machine: StateMachine>(
        proven type: Machine.Type, as name: String = Machine.registryName
    ) {
        register(type, as: name)
        proven.insert(name)
    }

    /// Registers a machine of the node itself, which `names` leaves out.
    package mutating func register<Machine: StateMachine>(hidden type: Machine.Type) {
        register(proven: type)
        hidden.insert(Machine.registryName)
    }

    /// Returns a registry that calls `report` with each ignored declaration of every state machine that it creates.
    package func reportingIgnoredDeclarations(to report: @escaping @Sendable (String) -> Void) -> MachineRegistry {
        var registry = self
        for (name, make) in factories {
            registry.factories[name] = { configuration in
                let machine = try make(configuration)
                for message in machine.ignoredDeclarations { report(message) }
                return machine
            }
        }
        return registry
    }

    /// Whether a machine is known to be deterministic.
    package func isProven(_ name: String) -> Bool { proven.contains(name) }

    /// The names under which a type is registered, in alphabetical order.
    package func names(of type: (some StateMachine).Type) -> [String] {
        names.filter { types[$0] == ObjectIdentifier(type) }
    }

    /// The versions of a machine that this node can run; `nil` if it is not registered.
    public func versions(of name: String) -> ClosedRange<MachineVersion>? { ranges[name] }

    /// The registered names in alphabetical order.
    public var names: [String] { factories.keys.filter { !hidden.contains($0) }.sorted() }

    /// Makes a machine in its first state.
    ///
    /// - Throws: `FlotillaError` with `unknownMachine`, or with `invalidArgument` and the machine's own error if it
    ///   refuses the configuration.
    @_documentation(visibility: internal)
    public func makeMachine(
        named name: String, configuration: MachineConfiguration
    ) throws(FlotillaError) -> sending HostedMachine {
        guard let factory = factories[name] else {
            throw FlotillaError(
                .unknownMachine,
                "no state machine is named '\(name)' here; available: \(names.joined(separator: ", "))")
        }
        do { return try factory(configuration) } catch {
            throw FlotillaError(.invalidArgument, "state machine '\(name)' rejects its configuration: \(error)")
        }
    }

    /// Makes a machine that is ready to restore a snapshot.
    ///
    /// - Throws: like `makeMachine`.
    @_documentation(visibility: internal)
    public func restoreMachine(
        named name: String, configuration: MachineConfiguration
    ) throws(FlotillaError) -> MachineRestorer {
        MachineRestorer(try makeMachine(named: name, configuration: configuration))
    }
}
