import FlotillaWire

/// The state machines that a node can run, by name.
///
/// Every cluster stores the name of its state machine on disk and sends the name to other nodes. A name must therefore
/// stay the same for as long as a cluster uses it. Every node that hosts a member of a cluster must register the
/// cluster's state machine.
public struct MachineRegistry: Sendable {
    private var factories: [String: @Sendable (MachineConfiguration) throws -> sending HostedMachine] = [:]
    private var ranges: [String: ClosedRange<MachineVersion>] = [:]
    private var types: [String: ObjectIdentifier] = [:]
    /// The names of the state machines that are known to be deterministic.
    private var proven: Set<String> = []

    /// The names of the node's internal state machines, which `names` omits.
    private var hidden: Set<String> = []

    /// The types that were registered under their default name, which is the unqualified type name. `checkNames()` uses
    /// the lists to detect name collisions.
    private var duplicates: [String: [any Any.Type]] = [:]

    /// Creates an empty registry.
    public init() {}

    /// Registers a state machine under its `registryName`, replacing any state machine with that name.
    ///
    /// If two types have the same default name, such as `Visits.Machine` and `Quota.Machine`, a node refuses to start
    /// with this registry.
    public mutating func register<Machine: StateMachine>(_ type: Machine.Type) {
        let name = Machine.registryName
        let others = duplicates[name, default: []].filter { $0 != type }
        register(type, as: name)
        if name == String(describing: type) { duplicates[name] = others + [type] }
    }

    /// Throws if two registered types have the same default name, because one type would then run on the other type's
    /// data.
    package func checkNames() throws(FlotillaError) {
        guard let (name, types) = duplicates.filter({ $0.value.count > 1 }).min(by: { $0.key < $1.key }) else { return }
        throw FlotillaError(
            .invalidArgument,
            """
            the state machines \(types.map { String(reflecting: $0) }.joined(separator: " and ")) share the name \
            '\(name)', so one would run on the other's data. Give the new one its own `static var registryName`
            """)
    }

    /// Registers a state machine under `name`, replacing any state machine with that name.
    public mutating func register<Machine: StateMachine>(_ type: Machine.Type, as name: String) {
        proven.remove(name)
        duplicates[name] = nil
        ranges[name] = Machine.versions
        types[name] = ObjectIdentifier(type)
        factories[name] = { try MachineHost<Machine>(configuration: $0) }
    }

    /// Registers a factory that creates a custom `HostedMachine` subclass instead of a `MachineHost`.
    package mutating func register(
        _ name: String, versions: ClosedRange<MachineVersion> = 0...0,
        _ make: @escaping @Sendable (MachineConfiguration) throws -> sending HostedMachine
    ) {
        proven.remove(name)
        ranges[name] = versions
        types[name] = nil
        factories[name] = make
    }

    /// Registers a state machine that is known to be deterministic. If the members of its cluster produce different
    /// replies, the cause is assumed to be outside the state machine.
    package mutating func register<Machine: StateMachine>(
        proven type: Machine.Type, as name: String = Machine.registryName
    ) {
        register(type, as: name)
        factories[name] = { MachineHost(try Machine(configuration: $0), aux: Machine.makeAux(configuration: $0)) }
        proven.insert(name)
    }

    /// Registers an internal state machine of the node, which `names` omits.
    package mutating func register<Machine: StateMachine>(hidden type: Machine.Type) {
        register(proven: type)
        hidden.insert(Machine.registryName)
    }

    /// Returns a copy of this registry that calls `report` whenever it creates a state machine with a declaration that
    /// Flotilla ignores because of its type.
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

    /// Returns whether the named state machine was registered as known to be deterministic.
    package func isProven(_ name: String) -> Bool { proven.contains(name) }

    /// The names under which a type is registered, in alphabetical order.
    package func names(of type: (some StateMachine).Type) -> [String] {
        names.filter { types[$0] == ObjectIdentifier(type) }
    }

    /// Returns the versions of the named state machine that this node can run, or `nil` if the name is not registered.
    public func versions(of name: String) -> ClosedRange<MachineVersion>? { ranges[name] }

    /// The registered names in alphabetical order.
    public var names: [String] { factories.keys.filter { !hidden.contains($0) }.sorted() }

    /// Creates the named state machine in its initial state.
    ///
    /// - Throws: `FlotillaError` with `unknownMachine` if the name is not registered, or with `invalidArgument` and the
    ///   state machine's own error if the state machine rejects the configuration.
    package func makeMachine(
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

    /// Creates the named state machine, and returns a restorer that loads a snapshot into it.
    ///
    /// - Throws: The same errors as `makeMachine`.
    package func restoreMachine(
        named name: String, configuration: MachineConfiguration
    ) throws(FlotillaError) -> MachineRestorer {
        MachineRestorer(try makeMachine(named: name, configuration: configuration))
    }
}
