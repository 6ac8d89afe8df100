import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A counter that sometimes miscounts on one node, to simulate a nondeterministic state machine or corrupted memory.
struct DivergingCounter: StateMachine {
    static let name = "errant"
    static let hasComparableSnapshots = true

    /// Identifies the member whose counter miscounts, and how often it does so.
    struct Place {
        var cluster: ClusterName
        var owner: Int
        /// The member miscounts at each log index that is a multiple of this value, or never if the value is `nil`.
        var pause: UInt64?
    }

    private var sum: Int64 = 0
    private let cluster: ClusterName
    private let owner: Int
    private let ledger: ApplyLedger

    init(configuration: MachineConfiguration) { self.init(configuration, owner: 0, ledger: ApplyLedger()) }

    /// Creates the state machine for the member on node `owner`. `ledger.errant` determines whether this member
    /// miscounts.
    init(_ configuration: MachineConfiguration, owner: Int, ledger: ApplyLedger) {
        cluster = configuration.cluster
        self.owner = owner
        self.ledger = ledger
    }

    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum &+= command.amount
        if let place = ledger.errant, place.cluster == cluster, place.owner == owner, let pause = place.pause,
            context.index.rawValue % pause == 0
        {
            sum &+= 1
        }
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

    func snapshot() -> StateSnapshot? { StateSnapshot(of: sum) }

    mutating func restore(_ piece: ByteBuffer) throws(WireError) { sum = try Int64(wholePiece: piece) }
}
