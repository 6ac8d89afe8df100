import FlotillaText

/// The source of an import's records.
protocol RecordSource: Sendable {
    /// The source's name in messages.
    var name: String { get }
    /// The number of records; `nil` if it is not known in advance.
    var recordCount: Int? { get }

    /// Passes the records to `body`, in order.
    ///
    /// - Parameter body: receives a batch of records. While the source waits for input, `body` receives empty batches,
    ///   so that it can abort the wait by throwing.
    func forEachBatch(_ body: ([FileRecord]) async throws -> Void) async throws
}
