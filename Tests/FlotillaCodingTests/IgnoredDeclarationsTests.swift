import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Foundation
import HashTreeCollections
import Testing

/// A state machine stub that implements all requirements, so that a test type needs only the declaration under test.
private protocol Stub: CodableMachine where Command == Int, Reply == Int, Query == Int, Answer == Int { init() }
extension Stub {
    init(configuration: MachineConfiguration) { self.init() }
    func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) -> Int { command }
    func answer(_ query: Int, at context: QueryContext) -> Int { query }
}

private protocol Versioned {}
extension Versioned { static var versions: ClosedRange<Int> { 0...1 } }

private protocol Timed {}
extension Timed { var deadlines: [Int: LeaderTime] { [:] } }

private struct InheritedKeys: Stub, Timed {}
private struct UUIDKeys: Stub { var deadlines: [UUID: LeaderTime] = [:] }
private struct OptionalDates: Stub { var deadlines: [String: Date]? }
private struct ComputedKeys: Stub { var deadlines: [Int: LeaderTime] { [:] } }
private struct ComputedTree: Stub { var deadlines: TreeDictionary<String, LeaderTime> { [:] } }
private struct IntRange: Stub { static let versions = 0...1 }
private struct OneNumber: Stub { private static let versions = 1 }
private struct OpenRange: Stub { static let versions: Range<MachineVersion> = 0..<2 }
private struct InheritedRange: Stub, Versioned {}
private struct FieldArray: Stub { static let droppedFields = ["old"] }
private struct LiveBytes: Stub { var estimatedLiveBytes: Int { 1 } }
private struct MemoryBytes: Stub { var estimatedMemoryBytes = 0 }
private struct IntVersion: Stub { static func introduced(_ command: Int) -> Int { 1 } }

private struct Minimal: Stub {}
private struct Correct: Stub {
    static let versions: ClosedRange<MachineVersion> = 0...1
    static let droppedFields: Set = ["old"]
    static let registryName = "correct"
    var versions: ClosedRange<MachineVersion> { Self.versions }
    var deadlines: [String: LeaderTime] { [:] }
    var estimatedMemoryBytes: Int? { 1 }
    static func introduced(_ command: Int) -> MachineVersion { 1 }
    mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) {}
}
private struct UnrelatedFields: Stub {
    var versions: [String] = []
    var overview: [String: Int] = [:]
}

/// Must compile although `deadlines` is less visible than the type.
public struct PublicMachineWithPrivateDeadlines: CodableMachine {
    private var deadlines: TreeDictionary<String, LeaderTime> = [:]
    public init(configuration: MachineConfiguration) {}
    public func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
    public func answer(_ query: Int, at context: QueryContext) -> Int { query }
}

/// Must compile although its mistyped declarations and their types are less visible than the state machine.
public struct PublicMachineWithPrivateMistakes: CodableMachine {
    private struct Key: Hashable, Codable {}
    private var deadlines: [Key: LeaderTime] = [:]
    static let versions = 0...1
    public init(configuration: MachineConfiguration) {}
    public func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
    public func answer(_ query: Int, at context: QueryContext) -> Int { query }
}

/// Declarations that have the name of a protocol requirement but do not implement the requirement.
@Suite struct IgnoredDeclarationsTests {
    private func start(_ machine: (some StateMachine).Type) throws { _ = try TestCluster(of: machine, members: 1) }

    @Test func `a test cluster reports a mistyped declaration and shows its correct form`() {
        let mistakes: [String: [any StateMachine.Type]] = [
            "var deadlines: [String: LeaderTime]": [
                UUIDKeys.self, OptionalDates.self, ComputedKeys.self, ComputedTree.self, InheritedKeys.self,
                PublicMachineWithPrivateMistakes.self,
            ],
            "static var versions: ClosedRange<MachineVersion>": [
                IntRange.self, OneNumber.self, OpenRange.self, InheritedRange.self,
            ],
            "static var droppedFields: Set<String>": [FieldArray.self],
            "var estimatedLiveBytes: Int?": [LiveBytes.self],
            "var estimatedMemoryBytes: Int?": [MemoryBytes.self],
            "static func introduced": [IntVersion.self],
        ]
        for (remedy, machines) in mistakes {
            for machine in machines {
                let error = #expect(throws: FlotillaError.self, "\(machine)") { try start(machine) }
                #expect(error?.code == .invalidArgument && error?.message.contains(remedy) == true, "\(machine)")
            }
        }
    }

    @Test func `correct declarations and unrelated fields are accepted`() {
        let machines: [any StateMachine.Type] = [
            Minimal.self, Correct.self, UnrelatedFields.self, PublicMachineWithPrivateDeadlines.self,
        ]
        for machine in machines { #expect(throws: Never.self, "\(machine)") { try start(machine) } }
    }

    @Test func `an upgrade reports mistyped declarations in the new code`() throws {
        let cluster = try TestCluster(of: Minimal.self)
        let error = #expect(throws: FlotillaError.self) { _ = try cluster.upgrade(to: IntRange.self) }
        #expect(error?.message.contains("ignores `versions`") == true)
    }

    @Test func `generic code sees the protocol defaults instead of mistyped declarations`() {
        func describe<Machine: Stub>(_ machine: Machine) -> String {
            "\(Machine.versions) \(Machine.introduced(0)) \(machine.deadlines) \(Machine.droppedFields)"
        }
        #expect(describe(IntRange()) == "0...0 0 [:] []")
        #expect(describe(IntVersion()) == "0...0 0 [:] []")
        #expect(describe(Correct()) == #"0...1 1 [:] ["old"]"#)
        #expect("\(Minimal.versions) \(Minimal().deadlines) \(Minimal.registryName)" == "0...0 [:] Minimal")
    }
}
