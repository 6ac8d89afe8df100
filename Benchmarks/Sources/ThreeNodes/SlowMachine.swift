import FlotillaMachine
import FlotillaWire

/// A state machine that keeps the CPU busy for the number of microseconds given in each command.
package struct SlowMachine: StateMachine {
    private var count: Int64 = 0

    package init(configuration: MachineConfiguration) {}

    package mutating func apply(_ microseconds: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        let end = ContinuousClock.now + .microseconds(microseconds)
        while ContinuousClock.now < end {}
        count += 1
        return count
    }

    package func answer(_ query: Nothing, at context: QueryContext) -> Int64 { count }
}
