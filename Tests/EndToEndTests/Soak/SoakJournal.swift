import FlotillaWire
import Foundation

/// The error for a violated invariant, or for an expected state that was not reached in time.
struct SoakFailure: Error, CustomStringConvertible {
    let description: String
    /// The name of the affected cluster or node. The failure report includes the log lines that contain this text.
    let subject: String

    init(_ description: String, about subject: String) {
        self.description = description
        self.subject = subject
    }
}

/// The log of a soak test's actions, with success counts for each kind of action and helpers for waiting.
@MainActor final class SoakJournal {
    /// The timeout of every wait. It is long, because faults continue during the wait and the test host may be busy.
    nonisolated static let timeout = Duration.seconds(180)

    private(set) var lines: [String] = []
    private var counts: [String: (tried: Int, succeeded: Int)] = [:]
    private var failure: SoakFailure?

    /// Appends a line to the journal, with a timestamp in the format of the nodes' log output.
    func note(_ text: String) {
        lines.append("\(Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))) \(text)")
    }

    func count(_ kind: String, succeeded: Bool = true) {
        counts[kind, default: (0, 0)].tried += 1
        if succeeded { counts[kind, default: (0, 0)].succeeded += 1 }
    }

    func successes(of kind: String) -> Int { counts[kind]?.succeeded ?? 0 }

    /// One line for each kind of action, with its numbers of attempts and successes.
    var summary: [String] {
        counts.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value.succeeded) of \($0.value.tried) succeeded" }
    }

    /// Records the failure of a task that can't throw. The next wait or `check()` throws the failure.
    func report(_ failure: SoakFailure) {
        note("FAILURE: \(failure)")
        if self.failure == nil { self.failure = failure }
    }

    /// Throws the first failure that was reported.
    func check() throws {
        if let failure { throw failure }
    }

    // MARK: Waiting

    /// Calls `look` repeatedly until it returns a value, and throws at the deadline.
    ///
    /// - Parameter look: returns `nil` to be called again. A `FlotillaError` is retried too.
    func value<Value>(
        _ what: String, about subject: String, every pause: Duration = .milliseconds(100),
        _ look: @MainActor () async throws -> Value?
    ) async throws -> Value {
        let deadline = ContinuousClock.now + Self.timeout
        var lastError = ""
        while ContinuousClock.now < deadline {
            try check()
            do { if let value = try await look() { return value } } catch let error as FlotillaError {
                lastError = " (\(error))"
            }
            try await Task.sleep(for: pause)
        }
        throw SoakFailure("this has not happened within \(Self.timeout): \(what)\(lastError)", about: subject)
    }

    /// Waits until a condition holds, and fails at the deadline.
    func wait(
        until what: String, about subject: String, every pause: Duration = .milliseconds(100),
        _ holds: @MainActor () async throws -> Bool
    ) async throws {
        _ = try await value(what, about: subject, every: pause) { try await holds() ? true : nil }
    }

    /// Waits for a condition that Flotilla does not guarantee, so a timeout is not a failure.
    ///
    /// - Returns: whether the condition became true within `limit`.
    func hope(for limit: Duration, _ holds: @MainActor () async throws -> Bool) async throws -> Bool {
        let deadline = ContinuousClock.now + limit
        while ContinuousClock.now < deadline {
            try check()
            if try await holds() { return true }
            try await Task.sleep(for: .milliseconds(100))
        }
        return false
    }
}
