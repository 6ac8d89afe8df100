/// Checks the events of queue workers: no job is done twice without a failure.
///
/// A job is settled once. So each other run of it must end with a failure of its worker: the process is killed,
/// `settle` throws, or the queue refuses `settle` because the worker's session has ended.
struct SoakJobChecker {
    /// The jobs that some worker has done.
    private(set) var done: Set<String> = []
    /// The worker that has settled each job.
    private var settlers: [String: String] = [:]
    /// The session in which each worker has begun its latest job.
    private var sessions: [String: UInt64] = [:]
    /// The same for the latest job that it has settled. That session was alive.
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
