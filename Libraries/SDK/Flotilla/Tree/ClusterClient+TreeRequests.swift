import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Helpers that send a tree's commands and queries, and convert the state machine's rejections to errors.
extension ClusterClient where Machine == Tree {
    /// Sends a command and returns the reply. Unlike `send`, does not throw if the tree rejects the command.
    func attempt(_ command: Tree.Command, as name: String, _ timeout: Duration?) async throws -> Tree.Reply {
        if case .perform(let operation) = command {
            do { try operation.check() } catch { throw FlotillaError(error) }
        }
        do { return try await observed(as: name).process(command, timeout: timeout).reply } catch let error
            as FlotillaError where error.code == .replyGone
        {
            // Report an unknown outcome, because only the missing reply could tell whether the tree accepted or
            // rejected the command.
            throw FlotillaError(.outcomeUnknown, error.message)
        }
    }

    @discardableResult
    func send(_ command: Tree.Command, as name: String, _ timeout: Duration?) async throws -> Tree.Reply {
        try await attempt(command, as: name, timeout).accepted()
    }

    func read(
        _ query: Tree.Query, as name: String, _ consistency: QueryConsistency = .consistent, _ timeout: Duration?
    ) async throws -> Tree.Reply {
        try await observed(as: name).query(query, consistency: consistency, timeout: timeout).accepted()
    }
}

extension ClusterClient {
    func deadline(after timeout: Duration?) -> ContinuousClock.Instant {
        .now + (timeout ?? client.configuration.timeout)
    }
}

extension ContinuousClock.Instant {
    /// The time that remains until this deadline, and at least 1 ms, for use as the timeout of a call.
    var timeLeft: Duration { max(.milliseconds(1), self - .now) }
}

extension Tree.Reply {
    /// Returns the reply, or throws `FlotillaError` if the tree rejected the request. Does not use typed throws,
    /// because the Swift 6.3 optimizer would crash in async callers.
    package func accepted() throws -> Self {
        if let refusal { throw FlotillaError(refusal) }
        return self
    }

    var refusal: Tree.Refusal? { if case .refused(let refusal) = outcome { refusal } else { nil } }
}

extension Tree.Outcome {
    package static var unexpected: FlotillaError {
        FlotillaError(.internalError, "the tree's reply does not fit the request")
    }

    package func asPage() throws -> Tree.Page {
        guard case .page(let page) = self else { throw Self.unexpected }
        return page
    }

    /// Whether this is the outcome of a transaction whose conditions were all true.
    var hasSucceeded: Bool { if case .transaction(true, _) = self { true } else { false } }

    /// How many keys were deleted or counted.
    var keyCount: Int {
        switch self {
        case .deleted(let count, _): count
        case .page(let page): page.count
        case .transaction(_, let outcomes): outcomes.reduce(0) { $0 + $1.keyCount }
        default: 0
        }
    }
}

extension TreePath {
    package func checkedKey() throws(FlotillaError) -> Tree.Key {
        do { try check() } catch { throw FlotillaError(error) }
        return key
    }
}

/// A set of tree keys, selected by a pattern or by key ranges.
struct TreeSelection: Sendable {
    let ranges: [Tree.KeyRange]
    /// The pattern that keys in `ranges` must also match, or `nil` if all keys in the ranges are selected.
    private(set) var filter: TreePattern?

    init(_ ranges: [Tree.KeyRange]) { self.ranges = ranges }

    init(_ pattern: TreePattern) throws(FlotillaError) {
        do { try pattern.check() } catch { throw FlotillaError(error) }
        ranges = pattern.ranges
        filter = pattern.fillsRanges ? nil : pattern
    }

    init(from start: some ByteConvertible, to end: (any ByteConvertible)?) throws(FlotillaError) {
        ranges = [Tree.KeyRange(from: Tree.Key(of: start), to: end.map { Tree.Key(of: $0) })]
        do { try Tree.Operation.read(Tree.Read(ranges[0])).check() } catch { throw FlotillaError(error) }
    }

    func contains(_ key: Tree.Key) -> Bool {
        ranges.contains { $0.contains(key) } && filter?.matches(TreePath(key: key)) ?? true
    }
}
