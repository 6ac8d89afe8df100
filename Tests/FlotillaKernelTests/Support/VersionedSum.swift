import FlotillaMachine
import FlotillaWire
import NIOCore

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Simulates one release of an application by defining the state machine versions that the release supports.
protocol MachineCode: Sendable { static var versions: ClosedRange<MachineVersion> { get } }
enum FirstCode: MachineCode { static let versions: ClosedRange<MachineVersion> = 0...0 }
enum SecondCode: MachineCode { static let versions: ClosedRange<MachineVersion> = 0...2 }
enum ThirdCode: MachineCode { static let versions: ClosedRange<MachineVersion> = 2...3 }

/// A state machine that sums its commands, and behaves identically in all versions.
struct VersionedSum<Code: MachineCode>: StateMachine {
    static var versions: ClosedRange<MachineVersion> { Code.versions }
    var sum: Int64 = 0
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command
        return sum
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

extension MachineRegistry {
    /// Returns a registry with the state machine `versioned`, which supports the versions that `code` defines.
    static func versioned<Code: MachineCode>(_ code: Code.Type) -> MachineRegistry {
        var registry = MachineRegistry()
        registry.register(VersionedSum<Code>.self, as: "versioned")
        return registry
    }
}
