import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A counter that never replies to a command that adds zero. Such a command behaves like a request for a lock that is
/// never released.
struct SilentCounter: StateMachine {
    static let name = "withholder"

    private var sum: Int64 = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        if command.amount == 0 { effects.withholdReply() }
        sum &+= command.amount
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

    func snapshot() -> StateSnapshot? { StateSnapshot(of: sum) }

    mutating func restore(_ piece: ByteBuffer) throws(WireError) { sum = try Int64(wholePiece: piece) }
}
