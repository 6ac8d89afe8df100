import FlotillaMachine
import FlotillaWire
import Logging
import Synchronization

/// Logs the effects that a node drops. Many clusters can run the same faulty state machine, so each cause is logged at
/// most once a minute for each state machine.
struct DroppedEffectLog {
    private var reports = RefusalReports()

    mutating func log(_ reason: String, of server: ServerID, machine: String?, to logger: Logger) {
        // Remove the member's name and all digits, so that messages with the same cause share one rate limit.
        let cause = reason.replacing(server.description, with: "").filter { !$0.isNumber }.prefix(200)
        guard let count = reports.refused("\(machine ?? ""): \(cause)", at: .now) else { return }
        let others = count == 0 ? "" : " (\(count) more were dropped since the last report)"
        logger.error("dropped an effect of the state machine of \(server): \(reason)\(others)")
    }
}

extension MachineRegistry {
    /// Returns a registry that logs, once per state machine, any declarations in the state machine's code that Flotilla
    /// ignores. The message is logged when the first member with that state machine starts.
    func loggingIgnoredDeclarations(to logger: Logger) -> MachineRegistry {
        let logged = Mutex<Set<String>>([])
        return reportingIgnoredDeclarations { message in
            if logged.withLock({ $0.insert(message).inserted }) { logger.error("\(message)") }
        }
    }
}
