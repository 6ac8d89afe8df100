import Flotilla
import Foundation
import NIOCore

/// A state machine that sleeps, which stands for computing on a core of its own. Commands and queries give the time in
/// microseconds. A negative command sets the time for the next encoding instead.
struct Sleeper: StateMachine {
    private var encodingTime: Int64 = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ microseconds: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        encodingTime = max(0, -microseconds)
        return Self.sleep(microseconds)
    }

    func answer(_ microseconds: Int64, at context: QueryContext) -> Int64 { Self.sleep(microseconds) }

    func snapshot() -> StateSnapshot? {
        StateSnapshot(from: encodingTime) { time in
            _ = Self.sleep(time)
            return nil
        }
    }

    private static func sleep(_ microseconds: Int64) -> Int64 {
        if microseconds > 0 { Thread.sleep(forTimeInterval: Double(microseconds) / 1e6) }
        return microseconds
    }
}
