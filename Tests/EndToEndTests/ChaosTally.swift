import FlotillaWire
import Synchronization

/// Counts the outcomes of commands and queries while nodes are killed, and collects consistency violations.
final class ChaosTally: Sendable {
    struct Counts: Sendable {
        var acknowledged = 0
        var unknown = 0
        var reads = 0
        /// The number of queries that got no result before their deadline, plus command attempts that were certainly
        /// not applied.
        var unanswered = 0
        var violations: [String] = []
    }

    private let counts = Mutex(Counts())

    var result: Counts { counts.withLock { $0 } }

    /// Records a consistency violation. Only the first 20 are kept.
    func violation(_ text: String) {
        counts.withLock { if $0.violations.count < 20 { $0.violations.append(text) } }
    }

    /// Runs a command, and retries it as long as it has certainly not been applied.
    ///
    /// - Returns: the command's reply; `nil` if its outcome is unknown or it failed unexpectedly.
    func command<Reply>(_ name: String, _ body: () async throws -> Reply) async -> Reply? {
        while true {
            do {
                let reply = try await body()
                counts.withLock { $0.acknowledged += 1 }
                return reply
            } catch let error as FlotillaError {
                switch error.code {
                case .outcomeUnknown:
                    counts.withLock { $0.unknown += 1 }
                    return nil
                // These errors guarantee that the command was not applied, so it is safe to retry.
                case .timeout, .noLeader, .unreachable, .busy, .noRoom, .overwritten:
                    counts.withLock { $0.unanswered += 1 }
                default:
                    violation("\(name): a command failed: \(error)")
                    return nil
                }
            } catch {
                violation("\(name): a command failed: \(error)")
                return nil
            }
        }
    }

    /// Runs a query, and returns its result. Returns `nil` if the query failed.
    func query<Answer>(_ name: String, _ body: () async throws -> Answer) async -> Answer? {
        do {
            let answer = try await body()
            counts.withLock { $0.reads += 1 }
            return answer
        } catch let error as FlotillaError
            where [.timeout, .noLeader, .unreachable, .busy].contains(error.code)
        {
            counts.withLock { $0.unanswered += 1 }
        } catch { violation("\(name): a query failed: \(error)") }
        return nil
    }
}
