import FlotillaClient
import FlotillaMachine
import FlotillaMachines

extension ClusterClient where Machine == Counter {
    /// Adds an amount to the counter, and returns the new value. The counter wraps around on overflow.
    ///
    /// - Throws: `FlotillaError`, whose `fate` says whether the command was applied.
    @discardableResult
    public func add(_ amount: Int = 1, timeout: Duration? = nil) async throws -> Int {
        let command = Counter.Command(amount: Int64(amount))
        return Int(truncatingIfNeeded: try await observed(as: "add").process(command, timeout: timeout).reply)
    }

    /// Returns the counter's value. The read is linearizable by default.
    public func value(consistency: QueryConsistency = .consistent, timeout: Duration? = nil) async throws -> Int {
        let value = try await observed(as: "value").query(Nothing(), consistency: consistency, timeout: timeout)
        return Int(truncatingIfNeeded: value)
    }
}
