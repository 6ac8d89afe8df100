import FlotillaMachine
import FlotillaWire

/// Finds properties of a state machine that do not survive a snapshot. A comparison of encoded states cannot find them,
/// because every encoding lacks the same properties.
final class StorageCheck {
    /// Whether a finding is an error instead of a printed warning.
    var isStrict = false
    /// The properties that have been reported for each state machine type.
    private var reported: [ObjectIdentifier: Set<String>] = [:]
    private var pending: FlotillaError?

    /// Compares a state machine with a copy that was restored from its snapshot.
    func compare(_ original: HostedMachine, with restored: HostedMachine, _ code: MachineCode) {
        let cached = code.cachedFields.union(reported[code.id] ?? [])
        guard let lost = UnstoredProperty(of: code.state(original), restored: code.state(restored), cached: cached)
        else {
            return
        }
        reported[code.id, default: []].insert(lost.name)
        let message = lost.message(about: "\(lost.details) in the restored state")
        if isStrict {
            pending = pending ?? FlotillaError(.internalError, message)
        } else {
            print("warning: \(message)")
        }
    }

    /// Throws the recorded error once, so that a test can expect the error and continue.
    func throwIfBroken() throws(FlotillaError) { if let error = pending.take() { throw error } }
}
