import Logging

/// Logs failed requests to nodes only when the cause changes, instead of at every scrape.
struct FailureLog {
    private let logger: Logger
    private var causes: [String: String] = [:]

    init(_ logger: Logger) { self.logger = logger }

    /// Records the results of one scrape, and logs new failures and recoveries. Subjects that are not in `outcomes` are
    /// no longer tracked.
    ///
    /// - Parameter outcomes: for each request, its subject, such as "the metrics of n1", and the cause of its failure,
    ///   or `nil` if it succeeded.
    mutating func record(_ outcomes: [(subject: String, cause: String?)]) {
        var now: [String: String] = [:]
        for (subject, cause) in outcomes {
            now[subject] = cause
            guard cause != causes[subject] else { continue }
            if let cause {
                logger.warning("the exporter can't get \(subject): \(cause)")
            } else {
                logger.info("the exporter gets \(subject) again")
            }
        }
        causes = now
    }
}
