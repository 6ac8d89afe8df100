/// The entries of a batch request, and their results.
struct Batch {
    private var entries: [(id: String, input: Parameters)] = []
    private var successes: [JSON] = []
    private var failures: [(id: String, error: SQSError)] = []

    /// Reads the entries, and throws if the batch is invalid as a whole.
    init(_ input: Parameters, of action: Action) throws(SQSError) {
        let list: [Parameters] = try input.list("Entries", limit: 10) {
            SQSError(
                .tooManyEntriesInBatchRequest, "Maximum number of entries per request are 10. You have sent \($0).")
        }
        guard !list.isEmpty else {
            throw SQSError(
                .emptyBatchRequest, "There should be at least one \(action.rawValue)RequestEntry in the request.")
        }
        for entry in list {
            guard let id = try entry.text("Id"), id.isIdentifier(ofAtMost: 80) else {
                throw SQSError(
                    .invalidBatchEntryId,
                    """
                    A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at \
                    most 80 letters long.
                    """)
            }
            guard !entries.contains(where: { $0.id == id }) else {
                throw SQSError(.batchEntryIdsNotDistinct, "Id \(id) repeated.")
            }
            entries.append((id, entry))
        }
    }

    /// Returns the values of the valid entries, and records the others as failed.
    mutating func validate<Value>(_ read: (Parameters) throws(SQSError) -> Value) -> [(id: String, value: Value)] {
        var values: [(id: String, value: Value)] = []
        for (id, input) in entries {
            do { values.append((id, try read(input))) } catch { fail(id, with: error) }
        }
        return values
    }

    func sum(of measure: (Parameters) -> Int) -> Int { entries.reduce(0) { $0 + measure($1.input) } }

    var firstError: SQSError? { failures.first?.error }

    mutating func succeed(_ id: String, with members: [(String, JSON?)]) {
        successes.append(.object([("Id", .text(id))] + members))
    }

    mutating func fail(_ id: String, with error: SQSError) { failures.append((id, error)) }

    /// Both lists are always present, because some clients fail otherwise.
    var json: JSON {
        let failed: [JSON] = failures.map { id, error in
            [
                "Id": .text(id), "SenderFault": .flag(true), "Code": .text(error.kind.code),
                "Message": .text(error.message),
            ]
        }
        return ["Successful": .list(successes), "Failed": .list(failed)]
    }
}
