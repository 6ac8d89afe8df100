import FlotillaWire
import Foundation

/// The product has broken a rule, or has not reached a state in time.
struct SoakFailure: Error, CustomStringConvertible {
    let description: String
    /// The name of a cluster or a node. The report shows the lines of the logs that have it.
    let subject: String

    init(_ description: String, about subject: String) {
        self.description = description
        self.subject = subject
    }
}

/// What a soak test has done, and how often each kind of action has succeeded.
@MainActor final class SoakJournal {
    /// How long the fleet may take for anything. Faults go on meanwhile, and the machine may be busy.
    nonisolated static let patience = Duration.seconds(180)

    private(set) var lines: [String] = []
    private var counts: [String: (tried: Int, succeeded: Int)] = [:]
    private var failure: SoakFailure?

    /// Adds a line. Its time has the format of the nodes' logs.
    func note(_ text: String) {
        lines.append("\(Date().formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))) \(text)")
    }

    func count(_ kind: String, succeeded: Bool = true) {
        counts[kind, default: (0, 0)].tried += 1
        if succeeded { counts[kind, default: (0, 0)].succeeded += 1 }
    }

    func successes(of kind: String) -> Int { counts[kind]?.succeeded ?? 0 }

    /// A line for each kind of action.
    var summary: [String] {
        counts.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value.succeeded) of \($0.value.tried) succeeded" }
    }

    /// Keeps the failure of a task that can't throw. The next wait throws it.
    func report(_ failure: SoakFailure) {
        note("FAILURE: \(failure)")
        if self.failure == nil { self.failure = failure }
    }

    /// Throws the first failure that was reported.
    func check() throws {
        if let failure { throw failure }
    }

    // MARK: Waiting

    /// Looks again and again until there is a value, and fails at the deadline.
    ///
    /// - Parameter look: an error of the SDK counts as "not yet".
    func value<Value>(
        _ what: String, about subject: String, every pause: Duration = .milliseconds(100),
        _ look: @MainActor () async throws -> Value?
    ) async throws -> Value {
        let deadline = ContinuousClock.now + Self.patience
        var lastError = ""
        while ContinuousClock.now < deadline {
            try check()
            do { if let value = try await look() { return value } } catch let error as FlotillaError {
                lastError = " (\(error))"
            }
            try await Task.sleep(for: pause)
        }
        throw SoakFailure("this has not happened within \(Self.patience): \(what)\(lastError)", about: subject)
    }

    /// Waits until a condition holds, and fails at the deadline.
    func wait(
        until what: String, about subject: String, every pause: Duration = .milliseconds(100),
        _ holds: @MainActor () async throws -> Bool
    ) async throws {
        _ = try await value(what, about: subject, every: pause) { try await holds() ? true : nil }
    }

    /// Waits for a condition that the product doesn't promise.
    ///
    /// - Returns: whether it has come true in time.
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
