import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Decides which members get a worker thread, and records the running jobs. Members are identified by their flows.
///
/// A member has at most one job, and is not bound to a thread. Only members are queued, and never their entries.
struct MachineWorkers {
    enum Request { case apply, queries }

    /// A job that has not ended yet.
    final class Loan {
        let job: MachineJob
        let flow: Flow
        /// The term in which the member was leader when the job started.
        let leadingTerm: Term?
        /// The memory of the lent state.
        let stateBytes: Int
        /// How long the job has been running, excluding suspensions of the process.
        fileprivate(set) var age = Duration.zero
        fileprivate var isOverdue = false
        var isTickDue = false
        var isClientTold = false

        init(_ job: MachineJob, flow: Flow, leadingTerm: Term?, stateBytes: Int) {
            (self.job, self.flow, self.leadingTerm, self.stateBytes) = (job, flow, leadingTerm, stateBytes)
        }
    }

    /// The number of threads with abandoned jobs that are replaced by new threads.
    private static let replacementsMax = 16

    let count: Int
    private var queue = FairQueue(headStart: Int(MachineJob.nanoseconds))
    private var requests: [Flow: Request] = [:]
    /// The running jobs whose results are wanted, oldest first.
    private(set) var loans: [Loan] = []
    private var abandoned: [Loan] = []
    /// The results of restore jobs that wait until their members' state machines are back.
    var heldRestores: [StorageOutcome] = []
    /// The members that are halted because of an endless query, and must be restarted.
    var restarts: [ServerUID] = []

    init(count: Int) { self.count = count }

    /// Queues a member for a worker thread, unless the member is already waiting.
    mutating func request(_ request: Request, for flow: Flow) {
        guard !isWaiting(flow) else { return }
        requests[flow] = request
        queue.wake(flow)
    }

    func isWaiting(_ flow: Flow) -> Bool { queue.contains(flow) }

    /// Removes the next member from the queue if a worker thread is free.
    mutating func next() -> (flow: Flow, request: Request)? {
        guard loans.count + max(0, abandoned.count - Self.replacementsMax) < count, let flow = queue.next() else {
            return nil
        }
        return requests.removeValue(forKey: flow).map { (flow, $0) }
    }

    mutating func add(_ loan: Loan) { loans.append(loan) }

    func loan(of flow: Flow) -> Loan? { loans.first { $0.flow == flow } }

    /// Marks the result of a member's job as unwanted, and returns the job's record.
    mutating func abandon(_ flow: Flow) -> Loan? {
        guard let position = loans.firstIndex(where: { $0.flow == flow }) else { return nil }
        abandoned.append(loans.remove(at: position))
        return abandoned.last
    }

    /// Removes the record of a job that has ended.
    mutating func end(_ job: MachineJob) -> (loan: Loan, isWanted: Bool)? {
        if let position = loans.firstIndex(where: { $0.job === job }) {
            queue.charge(Int(job.spent), to: loans[position].flow)
            return (loans.remove(at: position), true)
        }
        return abandoned.firstIndex { $0.job === job }.map { (abandoned.remove(at: $0), false) }
    }

    func age(by time: Duration) { for loan in loans { loan.age += time } }

    /// Records that a job has exceeded its time limit, and returns its member's flow if its result is still wanted.
    func markOverdue(_ job: MachineJob) -> Flow? {
        (loans + abandoned).first { $0.job === job }?.isOverdue = true
        return loans.first { $0.job === job }?.flow
    }

    /// The abandoned jobs that are overdue.
    var stuckJobs: [MachineJob] { abandoned.filter(\.isOverdue).map(\.job) }

    /// Whether all threads, including the replacements, run overdue jobs.
    var areAllStuck: Bool { stuckJobs.count >= count + Self.replacementsMax }
}
