import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import FlotillaWire
import Synchronization

/// Tracks the records of an import that are in flight, and counts the results of the completed puts.
final class ImportLedger: Sendable {
    /// The progress of an import.
    struct Counts: Sendable, Equatable {
        var read = 0
        var acknowledged = 0
        /// Puts that were sent again because their outcome was unknown.
        var repeated = 0
        var refused = 0
    }

    fileprivate struct State {
        var counts = Counts()
        var open: [UInt64: FileRecord] = [:]
        /// The keys in flight, each with the tasks that wait to put the same key again.
        var keys: [[UInt8]: [CheckedContinuation<Void, Never>]] = [:]
        var isReadToEnd = false
        /// Whether the outcome of a put was ever unknown.
        var hadUnknownOutcome = false
        var failure: ControlFailure?
    }

    /// The file's name in messages.
    private let name: String
    private let state = Mutex(State())

    init(of name: String) { self.name = name }

    var counts: Counts { state.withLock { $0.counts } }
    /// Whether any record was stored, or may have been.
    var mayHaveStored: Bool { state.withLock { $0.counts.acknowledged > 0 || $0.hadUnknownOutcome } }
    /// The first failure, which stops the import; `nil` if nothing has failed.
    var failure: ControlFailure? { state.withLock { $0.failure } }

    /// Registers a record that is about to be put, and returns its correlation ID. Waits while an earlier put of the
    /// same key is in flight, because a retry of that put could overwrite the newer value.
    func begin(_ record: FileRecord) async -> UInt64 {
        while true {
            let correlation = state.withLock { state -> UInt64? in
                guard state.keys[record.key] == nil else { return nil }
                state.keys[record.key] = []
                state.counts.read += 1
                let correlation = UInt64(state.counts.read)
                state.open[correlation] = record
                return correlation
            }
            if let correlation { return correlation }
            await withCheckedContinuation { continuation in
                let isFree = state.withLock { state in
                    guard state.keys[record.key] != nil else { return true }
                    state.keys[record.key]?.append(continuation)
                    return false
                }
                if isFree { continuation.resume() }
            }
        }
    }

    /// Returns the record of the in-flight put with the given correlation ID.
    func record(_ correlation: UInt64) -> FileRecord? { state.withLock { $0.open[correlation] } }

    /// Records the result of a put.
    ///
    /// - Returns: whether the put must be retried.
    func note(
        _ correlation: UInt64, _ result: Result<KeyValue.Reply, FlotillaError>
    ) -> Bool {
        let (again, waiting) = state.withLock { state -> (Bool, [CheckedContinuation<Void, Never>]) in
            guard let record = state.open[correlation] else { return (false, []) }
            if case .failure(let error) = result, error.code == .outcomeUnknown { state.hadUnknownOutcome = true }
            switch result {
            case .success(let reply):
                state.note(reply, "\(name): line \(record.line)")
            case .failure(let error) where error.code == .outcomeUnknown && state.failure == nil:
                state.counts.repeated += 1
                return (true, [])
            case .failure(let error):
                if state.failure == nil { state.failure = failure(error, of: record) }
            }
            state.open[correlation] = nil
            return (false, state.keys.removeValue(forKey: record.key) ?? [])
        }
        for continuation in waiting { continuation.resume() }
        return again
    }

    /// Converts the error of a put into a failure. A rejection is caused by the record, so its message gets the
    /// record's line number. Other errors are unrelated to the record.
    private func failure(_ error: FlotillaError, of record: FileRecord) -> ControlFailure {
        var failure = ControlFailure(error)
        if failure.exitCode == ControlFailure.refused {
            failure.description = "\(name): line \(record.line): \(failure.description)"
        }
        return failure
    }

    /// Stops the import. Only the first failure is kept.
    func fail(_ failure: ControlFailure) { state.withLock { $0.failure = $0.failure ?? failure } }

    /// Records that no more records will be read.
    func endOfFile() { state.withLock { $0.isReadToEnd = true } }

    /// Whether reading has ended and every put has completed.
    var isDone: Bool { state.withLock { $0.isReadToEnd && $0.open.isEmpty } }
}

extension ImportLedger.State {
    /// Counts the reply to a put, and records a failure if the value was not stored.
    ///
    /// - Parameter place: the record's file name and line, for the error message.
    fileprivate mutating func note(_ reply: KeyValue.Reply, _ place: @autoclosure () -> String) {
        switch reply {
        case .stored: counts.acknowledged += 1
        case .refused(let reason):
            counts.refused += 1
            failure = failure ?? ControlFailure(ControlFailure.refused, "\(place()): \(reason)")
        case .conflict, .deleted, .notFound:
            counts.refused += 1
            failure = failure ?? ControlFailure(ControlFailure.refused, "\(place()): not stored")
        }
    }
}
