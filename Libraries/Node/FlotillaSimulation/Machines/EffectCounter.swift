import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A counter that does not support snapshots, and whose commands emit effects that run on every member. Version 1 also
/// accepts negative amounts.
struct EffectCounter: StateMachine {
    static let versions: ClosedRange<MachineVersion> = 0...1

    /// The name of the metric that counts the applied commands that members submitted through an effect.
    static let echoesName = "herald_echoes"

    /// The error with which the state machine halts if a node has executed an over-limit effect instead of dropping it.
    private struct NotDropped: Error {}

    private var sum: Int64 = 0
    private var echoes: UInt64 = 0

    init(configuration: MachineConfiguration) {}

    static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Counter.Command {
        let command = try Counter.Command(from: &reader)
        guard command.amount >= 0 || version > 0 else { throw WireError(.malformed, "version 0 can't subtract") }
        return command
    }

    /// Adds the command's amount. For a nonzero amount, also makes each member call a handler with the command's index
    /// and submit a command that adds zero.
    mutating func apply(_ command: Counter.Command, at context: ApplyContext, effects: inout Effects) throws -> Int64 {
        guard command.annotation.readableBytes == 0 else { throw NotDropped() }
        guard command.amount != 0 else {
            echoes += 1
            return sum
        }
        sum &+= command.amount
        for node in (1...ListEffects.nodeNumbers).map(ListEffects.name) {
            effects.call("heard", Int64(context.index.rawValue), on: node)
            effects.readLog([context.index], on: node) { _, effects in
                effects.append(Counter.Command(amount: 0))
                Self.exceedLimits(&effects)
            }
        }
        return sum
    }

    /// Emits two effects that exceed a limit, so nodes must drop them.
    private static func exceedLimits(_ effects: inout Effects) {
        effects.append(Counter.Command(amount: 1, annotation: ByteBuffer(repeating: 0, count: 4 << 10)))
        effects.setTimer(String(repeating: "x", count: Limits.effectNameBytes + 1), after: .zero)
    }

    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) throws {
        if case .timeout = event { throw NotDropped() }
    }

    var overview: [NamedValue] { [NamedValue(Self.echoesName, echoes)] }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}
