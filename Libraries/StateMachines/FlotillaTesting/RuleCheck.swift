import FlotillaKernel
import FlotillaMachine
import FlotillaWire

/// Makes a test cluster throw for state machine bugs that a real node only logs, such as invalid effects and failed
/// snapshots.
final class RuleCheck {
    /// The first error that has not been thrown yet.
    private var pending: FlotillaError?

    /// Records an error if the state machine has declarations that Flotilla ignores.
    func checkDeclarations(of machine: HostedMachine) {
        let messages = machine.ignoredDeclarations
        if !messages.isEmpty { record(.invalidArgument, messages.joined(separator: ". ")) }
    }

    /// Records an error if `event` reports a dropped effect or a failed snapshot.
    ///
    /// - Returns: Whether the event reports such a state machine bug.
    func check(_ event: KernelEvent, of member: Int) -> Bool {
        switch event {
        case .engine(.effectDropped(_, let reason)) where reason != Engine.noLeaderForEffect:
            record(.internalError, "member \(member) dropped an effect of the state machine: \(reason)")
        case .engine(.snapshotFailed(_, let reason)):
            record(.internalError, "member \(member) cannot take a snapshot of the state: \(reason)")
        default: return false
        }
        return true
    }

    /// Throws the recorded error once, so that a test can expect the error and continue.
    func throwIfBroken() throws(FlotillaError) {
        if let error = pending.take() { throw error }
    }

    private func record(_ code: FlotillaError.Code, _ message: String) {
        pending = pending ?? FlotillaError(code, message)
    }
}
