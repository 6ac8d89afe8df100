import FlotillaMachine
import FlotillaWire
import HashTreeCollections

// If a declaration has the name of a protocol requirement but another type, Swift silently uses the requirement's default.
// To detect that, `CodableMachine` repeats error-prone requirements as *probes* with associated types. The
// compiler infers the associated type from the application's declaration, and `_ignoredDeclarations` inspects the result.
//
// `StateMachine` cannot have probes. A protocol cannot declare two properties of one name, and a new inherited protocol
// would break existing conditional conformances.

extension CodableMachine {
    public var _ignoredDeclarations: [String] {
        let checks: [(name: String, declared: Any.Type, expected: String)] = [
            ("deadlines", unusableDeadlinesType, "var deadlines: [String: LeaderTime]"),
            (
                "versions", Self.versions == 0...0 ? _Versions.self : Never.self,
                "static var versions: ClosedRange<MachineVersion>"
            ),
            ("droppedFields", _DroppedFields.self, "static var droppedFields: Set<String>"),
            ("introduced", _Introduced.self, "static func introduced(_ command: Command) -> MachineVersion"),
            ("estimatedLiveBytes", _LiveBytes.self, "var estimatedLiveBytes: Int?"),
            ("estimatedMemoryBytes", _MemoryBytes.self, "var estimatedMemoryBytes: Int?"),
        ]
        return checks.filter { $0.declared != Never.self }.map { name, declared, expected in
            "Flotilla ignores `\(name)` of the state machine \(Self.self), which is declared with the type \(declared). "
                + "The declaration must be `\(expected)`. If snapshots already store the property, rename it instead "
                + "of changing its type, and keep its old name in CodingKeys"
        }
    }

    /// The type of the state machine's `deadlines` property if Flotilla cannot use that type, or `Never` if the
    /// property is usable or absent. Uses reflection, which finds a stored property of any type.
    private var unusableDeadlinesType: Any.Type {
        guard let stored = Mirror(reflecting: self).descendant("deadlines") else { return _Deadlines.self }
        let usable: [Any.Type] = [
            [String: LeaderTime].self, [String: LeaderTime]?.self, TreeDictionary<String, LeaderTime>.self,
            TreeDictionary<String, LeaderTime>?.self,
        ]
        return usable.contains { $0 == type(of: stored) } ? Never.self : type(of: stored)
    }
}

// MARK: Implementations of the probe requirements

private struct ProbeCalled: Error {}

// `@_implements` takes precedence over the application's declaration, which therefore determines only the associated type.
// Otherwise, a declaration that is less visible than its state machine would not compile. Flotilla never calls a probe.
extension CodableMachine {
    @_disfavoredOverload @_implements(CodableMachine,deadlines)
    public var _probeDeadlines: _Deadlines { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,versions)
    public static var _probeVersions: _Versions { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,droppedFields)
    public static var _probeDroppedFields: _DroppedFields { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,estimatedLiveBytes)
    public var _probeLiveBytes: _LiveBytes { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,estimatedMemoryBytes)
    public var _probeMemoryBytes: _MemoryBytes { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,introduced(_:))
    public static func _probeIntroduced(_ command: Command) throws -> _Introduced { throw ProbeCalled() }
}
