/// Checks the events of queue workers: no job may be processed twice unless a failure explains it.
///
/// A job is settled only once, so every other attempt to process the job must end with a failure of its worker: the
/// process is killed, `settle` throws, or the queue rejects `settle` because the worker's session has expired.
struct SoakJobChecker {
    /// The jobs that at least one worker has processed.
    private(set) var done: Set<String> = []
    /// The worker that has settled each job.
    private var settlers: [String: String] = [:]
    /// The number of the session in which each worker began its latest job.
    private var sessions: [String: UInt64] = [:]
    /// The number of the session in which each worker began its latest settled job. That session is known to have been
    /// alive.
    private var liveSessions: [String: UInt64] = [:]

    mutating func check(_ event: SoakEvent) throws {
        let (job, worker) = (event.subject, event.process)
        switch event.kind {
        case .does:
            done.insert(job)
            sessions[worker] = event.number
        case .settled:
            if let first = settlers.updateValue(worker, forKey: job) {
                throw SoakFailure("\(job) is settled twice, by \(first) and by \(worker)", about: "\(job) ")
            }
            liveSessions[worker] = sessions[worker]
        case .refused where event.number == liveSessions[worker, default: 1]:
            throw SoakFailure("\(worker) has done \(job), which was not its own, without a failure", about: "\(job) ")
        default: break
        }
    }
}
