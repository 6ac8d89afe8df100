import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A state machine that reports a large state without allocating it. Each command sets the reported size in bytes.
struct Ballast: StateMachine {
    static let name = "ballast"

    private var bytes: Int64 = 0

    init(configuration: MachineConfiguration) {}

    var estimatedMemoryBytes: Int? { Int(bytes) }
    var estimatedLiveBytes: Int? { Int(bytes) }

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        bytes = command.amount
        return bytes
    }

    func mayGrow(_ command: Counter.Command) -> Bool { true }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { bytes }

    func snapshot() -> StateSnapshot? { StateSnapshot(of: bytes) }

    mutating func restore(_ piece: ByteBuffer) throws(WireError) { bytes = try Int64(wholePiece: piece) }
}
