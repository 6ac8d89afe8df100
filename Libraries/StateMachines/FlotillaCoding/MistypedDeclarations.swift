import FlotillaMachine
import FlotillaWire
import HashTreeCollections

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// The wrong types that `CodableMachine` can detect in a state machine's declarations; see
// CodableMachine+IgnoredDeclarations.swift. The type of a requirement's default implementation must not conform to
// these protocols, or the compiler's inference can become ambiguous.

/// A type that an application may declare instead of `ClosedRange<MachineVersion>`.
public protocol _MistypedVersions {}
/// A type that an application may declare instead of `[String: LeaderTime]`.
public protocol _MistypedDeadlines {}
/// A type that an application may use instead of `String` for the keys of its deadlines.
public protocol _MistypedKey {}
/// A type that an application may declare instead of `MachineVersion` or `Int?`.
public protocol _MistypedNumber: _MistypedVersions, _MistypedKey {}
/// A type that an application may declare instead of `Set<String>`.
public protocol _MistypedNames {}

// The compiler infers `Never` if the state machine has no mistyped declaration, so `Never` must conform.
extension Never: _MistypedNumber, _MistypedDeadlines, _MistypedNames {}

extension Int: _MistypedNumber {}
extension Int32: _MistypedNumber {}
extension Int64: _MistypedNumber {}
extension UInt: _MistypedNumber {}
extension UInt16: _MistypedNumber {}
extension UInt32: _MistypedNumber {}
extension UInt64: _MistypedNumber {}

extension MachineVersion: _MistypedVersions {}
extension ClosedRange: _MistypedVersions where Bound: _MistypedNumber {}
extension Range: _MistypedVersions {}
extension Array: _MistypedVersions where Element: _MistypedVersions {}

extension Array: _MistypedNames where Element == String {}

extension UUID: _MistypedKey {}
extension SessionID: _MistypedKey {}
extension Dictionary: _MistypedDeadlines where Key: _MistypedKey, Value == LeaderTime {}
extension TreeDictionary: _MistypedDeadlines where Key == String, Value == LeaderTime {}
