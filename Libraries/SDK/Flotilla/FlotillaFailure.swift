import FlotillaWire

/// An error that says whether a command was applied, and whether a retry can help.
///
/// Every error type that the SDK throws conforms to this protocol, so one `catch` clause handles all of them:
///
/// ```swift
/// do { try await visits.add(1) } catch let error as any FlotillaFailure {
///     guard error.isRetryable, error.fate == .notApplied else { throw error }
///     try await visits.add(1)
/// }
/// ```
///
/// Methods such as `withLock` rethrow the errors of your closure unchanged. Such an error describes the call that failed
/// inside the closure. Commands that the closure completed before that call remain applied.
public protocol FlotillaFailure: Error {
    /// Whether the failed command was applied.
    var fate: FlotillaError.Fate { get }

    /// Whether the same call can succeed later, for example after an election.
    ///
    /// This property does not say that a retry is safe. Unless ``fate`` is `notApplied`, retry only idempotent work.
    var isRetryable: Bool { get }
}

extension FlotillaError: FlotillaFailure {
    /// Whether the same call can succeed once the cluster has recovered. Check `fate` before you repeat a command.
    ///
    /// The retryable codes are `busy`, `clusterChangeNotPermitted`, `clusterNotFormed`, `halted`, `noLeader`, `noRoom`,
    /// `notLeader`, `notUpToDate`, `outcomeUnknown`, `overwritten`, `sessionExpired`, `timeout`, `transferring`,
    /// `unknownServer` and `unreachable`.
    public var isRetryable: Bool {
        switch code {
        case .notLeader, .noLeader, .transferring, .busy, .unknownServer, .clusterNotFormed, .overwritten,
            .outcomeUnknown, .timeout, .halted, .notUpToDate, .unreachable, .clusterChangeNotPermitted, .sessionExpired,
            .noRoom:
            true
        default: false
        }
    }
}

extension LockLost: FlotillaFailure {
    /// Always `unknown`, because the closure may have done some or all of its work.
    public var fate: FlotillaError.Fate { .unknown }
    /// `true`, unless `cause` is a permanent error such as `forbidden`.
    public var isRetryable: Bool { cause?.isRetryable ?? true }
}

extension LeaseLost: FlotillaFailure {
    /// Always `unknown`, because the closure may have done some or all of its work.
    public var fate: FlotillaError.Fate { .unknown }
    /// `true`, unless `cause` is a permanent error such as `forbidden`.
    public var isRetryable: Bool { cause?.isRetryable ?? true }
}

extension NameError: FlotillaFailure {
    /// Always `notApplied`, because names are checked before a request is sent.
    public var fate: FlotillaError.Fate { .notApplied }
    /// Always `false`.
    public var isRetryable: Bool { false }
}

// The following error types report an unknown `fate`, because application code also throws them, possibly after a
// command was applied.

extension WireError: FlotillaFailure {
    /// Always `unknown`, because the invalid bytes may be the reply to a command.
    public var fate: FlotillaError.Fate { .unknown }
    /// Always `false`.
    public var isRetryable: Bool { false }
}

extension CancellationError: FlotillaFailure {
    /// Always `unknown`, because a task can be cancelled after some of its commands were applied.
    public var fate: FlotillaError.Fate { .unknown }
    /// Always `false`.
    public var isRetryable: Bool { false }
}

extension EncodingError: FlotillaFailure {
    /// Always `unknown`, because code outside the SDK also throws this type.
    public var fate: FlotillaError.Fate { .unknown }
    /// Always `false`.
    public var isRetryable: Bool { false }
}

extension DecodingError: FlotillaFailure {
    /// Always `unknown`, because code outside the SDK also throws this type.
    public var fate: FlotillaError.Fate { .unknown }
    /// Always `false`.
    public var isRetryable: Bool { false }
}
