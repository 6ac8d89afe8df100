import FlotillaWire

// The types that the probes of `CodableMachine` recognise; see CodableMachine+IgnoredDeclarations.swift. The type of a
// requirement's default implementation must not conform, or the compiler's inference can become ambiguous.

/// A type that is mistaken for `ClosedRange<MachineVersion>`.
public protocol _MistypedVersions {}
/// A type that is mistaken for `Int?` or `MachineVersion`.
public protocol _MistypedNumber: _MistypedVersions {}
/// A type that is mistaken for `UInt64`.
public protocol _MistypedFloor {}
/// A type that is mistaken for `Set<String>`.
public protocol _MistypedNames {}
/// A type that is mistaken for `String`.
public protocol _MistypedName {}
/// A type that is mistaken for `[NamedValue]`.
public protocol _MistypedOverview {}
/// The type of a `versions` property that lacks `static`. Other types are ordinary state.
public protocol _VersionRange {}
/// The type of a `droppedFields` property that lacks `static`.
public protocol _NameSet {}

// `Never` means that the state machine has no such declaration.
extension Never: _MistypedNumber, _MistypedFloor, _MistypedNames, _MistypedName, _MistypedOverview, _VersionRange,
    _NameSet
{}

extension Int: _MistypedNumber, _MistypedFloor {}
extension Int32: _MistypedNumber, _MistypedFloor {}
extension Int64: _MistypedNumber, _MistypedFloor {}
extension UInt: _MistypedNumber, _MistypedFloor {}
extension UInt8: _MistypedNumber {}
extension UInt16: _MistypedNumber {}
extension UInt32: _MistypedNumber, _MistypedFloor {}
extension UInt64: _MistypedNumber {}
extension Double: _MistypedNumber, _MistypedFloor {}
extension MachineVersion: _MistypedVersions {}

extension ClosedRange: _VersionRange {}
extension ClosedRange: _MistypedVersions where Bound: _MistypedNumber {}
extension Range: _MistypedVersions {}
extension PartialRangeFrom: _MistypedVersions {}
extension PartialRangeThrough: _MistypedVersions {}
extension PartialRangeUpTo: _MistypedVersions {}

extension Array: _MistypedVersions, _MistypedNames, _NameSet {}
extension Set: _MistypedVersions, _NameSet {}
extension Set: _MistypedNames where Element: CodingKey {}
extension Dictionary: _MistypedOverview where Key == String, Value: _MistypedNumber {}
extension NamedValue: _MistypedOverview {}

extension Optional: _MistypedVersions, _MistypedNames, _MistypedName {}
extension Optional: _MistypedNumber where Wrapped: UnsignedInteger {}
extension Optional: _MistypedOverview where Wrapped == [NamedValue] {}

extension String: _MistypedNames {}
extension Substring: _MistypedName {}
extension StaticString: _MistypedName {}
extension ClusterName: _MistypedName {}
