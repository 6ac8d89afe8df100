import FlotillaMachine
import FlotillaWire
import HashTreeCollections

// If a declaration has the name of a protocol requirement but another type, Swift silently uses the requirement's default.
// To detect that, `CodableMachine` repeats each such requirement as a *probe* whose type is an associated type. The
// compiler infers the associated type from the application's declaration, and `_ignoredDeclarations` inspects the result.
//
// `StateMachine` cannot have probes. A protocol cannot declare two properties of one name, and a new inherited protocol
// would break existing conditional conformances.

extension CodableMachine {
    public var _ignoredDeclarations: [String] {
        let checks: [(name: String, declared: Any.Type?, expected: String)] = [
            ("deadlines", hasUsableDeadlines ? nil : _Deadlines.self, "var deadlines: [String: LeaderTime]"),
            (
                "versions", Self.versions == 0...0 ? inferred(_Versions.self, _InstanceVersions.self) : nil,
                "static var versions: ClosedRange<MachineVersion>"
            ),
            (
                "droppedFields",
                Self.droppedFields.isEmpty ? inferred(_DroppedFields.self, _InstanceDroppedFields.self) : nil,
                "static var droppedFields: Set<String>"
            ),
            ("registryName", inferred(_RegistryName.self), "static var registryName: String"),
            ("estimatedLiveBytes", inferred(_LiveBytes.self), "var estimatedLiveBytes: Int?"),
            ("estimatedMemoryBytes", inferred(_MemoryBytes.self), "var estimatedMemoryBytes: Int?"),
            (
                "overview", inferred(_Overview.self).flatMap { isStored("overview") ? nil : $0 },
                "var overview: [NamedValue]"
            ),
            (
                "introduced", inferred(_Introduced.self, _InstanceIntroduced.self),
                "static func introduced(_ command: Command) -> MachineVersion"
            ),
            (
                "raiseNumbers", inferred(_Floor.self),
                "mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext)"
            ),
        ]
        return checks.compactMap { name, declared, expected in
            declared.map {
                "Flotilla ignores `\(name)` of the state machine \(Self.self), which is declared with the type \($0). "
                    + "The declaration must be `\(expected)`"
            }
        }
    }

    /// The default implementation of `deadlines` converts some other types, but finds only a stored property.
    private var hasUsableDeadlines: Bool {
        let converted: [Any.Type] = [
            [String: LeaderTime]?.self, TreeDictionary<String, LeaderTime>.self,
            TreeDictionary<String, LeaderTime>?.self,
        ]
        return _Deadlines.self == [String: LeaderTime].self
            || converted.contains { $0 == _Deadlines.self } && isStored("deadlines")
    }

    private func isStored(_ name: String) -> Bool { Mirror(reflecting: self).descendant(name) != nil }

    /// Returns the first type that the compiler has inferred from a declaration.
    private func inferred(_ types: Any.Type...) -> Any.Type? { types.first { $0 != Never.self } }
}

// MARK: Implementations of the probes

private struct ProbeCalled: Error {}

// `@_implements` takes precedence over the application's declaration, which therefore determines only the associated type.
// Otherwise, a declaration that is less visible than its state machine would not compile. Flotilla never calls a probe.
extension CodableMachine {
    @_disfavoredOverload @_implements(CodableMachine,deadlines)
    public var _probeDeadlines: _Deadlines { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,versions)
    public static var _probeVersions: _Versions { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,versions)
    public var _probeInstanceVersions: _InstanceVersions { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,droppedFields)
    public static var _probeDroppedFields: _DroppedFields { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,droppedFields)
    public var _probeInstanceDroppedFields: _InstanceDroppedFields { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,registryName)
    public static var _probeRegistryName: _RegistryName { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,estimatedLiveBytes)
    public var _probeLiveBytes: _LiveBytes { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,estimatedMemoryBytes)
    public var _probeMemoryBytes: _MemoryBytes { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,overview)
    public var _probeOverview: _Overview { get throws { throw ProbeCalled() } }
    @_disfavoredOverload @_implements(CodableMachine,introduced(_:))
    public static func _probeIntroduced(_ command: Command) throws -> _Introduced { throw ProbeCalled() }
    @_disfavoredOverload @_implements(CodableMachine,introduced(_:))
    public func _probeInstanceIntroduced(_ command: Command) throws -> _InstanceIntroduced { throw ProbeCalled() }
    @_disfavoredOverload @_implements(CodableMachine,raiseNumbers(to:at:))
    public mutating func _probeFloor(to floor: _Floor, at context: ApplyContext) throws { throw ProbeCalled() }
}
