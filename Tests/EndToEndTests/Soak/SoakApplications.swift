import Flotilla
import Foundation

/// The fixture of the lease soak test: three nodes with a lock cluster and a queue, and six `LeaseUser` processes
/// (three lock holders and three queue workers).
@MainActor final class SoakApplications {
    /// One `LeaseUser` process.
    struct Application {
        let role: String
        /// The process's name, which is unique within the test.
        let name: String
        let process: ProgramProcess
        /// The numbers of the clients that first connected to a relay while this process was starting. They include the
        /// process's own client.
        let clients: Set<UInt64>
    }

    /// The session lease that the applications request. The nodes keep their default of one minute.
    static let leaseSeconds = 3
    /// The locks that a holder keeps until it loses them. The first is acquired with `withLock`, and the second with
    /// `lead`.
    static let keptLocks = ["kept", "elected"]

    let stage: SoakStage
    let events: SoakEventFile
    let client: FlotillaClient
    private(set) var running: [Application] = []
    private(set) var locks = SoakLockChecker()
    private var jobs = SoakJobChecker()
    private var started = 0
    private var ready: Set<String> = []
    /// How many calls of `withLock` or `settle` have succeeded in each process.
    private var successes: [String: Int] = [:]
    private var enqueued = 0
    private var acknowledged: Set<String> = []

    private var journal: SoakJournal { stage.journal }

    /// Starts the nodes, the clusters and the applications.
    init(on stage: SoakStage) async throws {
        self.stage = stage
        events = try SoakEventFile(in: stage.directory)
        try await stage.startNodes(3)
        client = try stage.makeClient(preferring: 0)
        try await startClusters()
        for role in ["holder", "holder", "holder", "worker", "leaver", "leaver"] { try await start(role) }
    }

    private func startClusters() async throws {
        let names = stage.nodes.map(\.name)
        try await journal.wait(until: "the clusters are started", about: "locks") {
            _ = try await client.create("locks", of: Locks.self, on: names)
            _ = try await client.create("jobs", of: Queue.self, on: names)
            return true
        }
        // Wait until all members have left format level 0, at which a session would get the nodes' default lease
        // instead of the requested lease.
        for node in stage.nodes {
            try await journal.wait(until: "the servers of \(node.name) leave format level 0", about: node.name) {
                try await !node.overview().servers.contains { $0.values.contains(NamedValue("format_level", 0)) }
            }
        }
    }

    // MARK: Processes

    /// Starts an application, and waits until it runs.
    func start(_ role: String) async throws {
        started += 1
        let (name, known) = ("\(role)-\(started)", stage.network.clients)
        let endpoints = SoakCommandLine(stage: stage, user: name).endpoints
        let process = try stage.startProgram(
            Binaries.built.appending(path: "LeaseUser").path(percentEncoded: false),
            [role, name, endpoints, "\(Self.leaseSeconds)", events.path], named: name)
        try await wait(until: "\(name) is ready", about: name) { ready.contains(name) }
        let clients = stage.network.clients.subtracting(known)
        running.append(Application(role: role, name: name, process: process, clients: clients))
    }

    func kill(_ application: Application) async throws {
        try events.add(.killed, of: application.name)
        try await end(application, with: SIGKILL)
    }

    /// Shuts an application down gracefully.
    func stop(_ application: Application) async throws {
        let status = try await end(application, with: SIGTERM)
        guard status == 0 else {
            throw SoakFailure("\(application.name) ends with status \(status) after SIGTERM", about: "error")
        }
    }

    @discardableResult
    private func end(_ application: Application, with signal: Int32) async throws -> Int32 {
        running.removeAll { $0.name == application.name }
        application.process.signal(signal)
        return try await application.process.ended()
    }

    // MARK: Load and checks

    /// Enqueues some jobs, and notes those that are acknowledged.
    func enqueueJobs() async throws {
        for _ in 0..<30 {
            enqueued += 1
            let job = "job-\(enqueued)"
            let isAcknowledged = (try? await client.queue("jobs").enqueue(job)) == true
            if isAcknowledged { acknowledged.insert(job) }
            journal.count("enqueue", succeeded: isAcknowledged)
            // Pause for a random time, so that jobs arrive at every point of a worker's loop.
            try await Task.sleep(for: .milliseconds(Int.random(in: 0...15)))
        }
    }

    /// Checks the new events for violations, and checks that no application has exited unexpectedly.
    func check() throws {
        for event in try events.readNewEvents() {
            count(event)
            try locks.check(event)
            try jobs.check(event)
        }
        if let ended = running.first(where: { !$0.process.isRunning }) {
            throw SoakFailure("the process of \(ended.name) has ended by itself", about: "error")
        }
    }

    private func count(_ event: SoakEvent) {
        switch event.kind {
        case .ready: ready.insert(event.process)
        case .failed: journal.note("\(event.process): a call has failed on \(event.subject)")
        case .returned, .lost: journal.count("grant", succeeded: event.kind == .returned)
        case .settled, .refused, .unsettled: journal.count("settle", succeeded: event.kind == .settled)
        case .does where jobs.done.contains(event.subject): journal.count("job done again")
        default: break
        }
        if [.returned, .settled].contains(event.kind) { successes[event.process, default: 0] += 1 }
    }

    /// Waits for a condition, and checks the new events before each poll.
    func wait(until what: String, about subject: String, _ holds: @MainActor () async throws -> Bool) async throws {
        try await journal.wait(until: what, about: subject) {
            try check()
            return try await holds()
        }
    }

    /// Waits until each application has completed three more `withLock` calls or settled three more jobs.
    func waitForProgress() async throws {
        try check()
        let before = successes
        for name in running.map(\.name) {
            try await wait(until: "\(name) gets on with its work", about: name) {
                successes[name, default: 0] >= before[name, default: 0] + 3
            }
        }
    }

    /// Waits until the queue is empty, and shuts the applications down. Then checks that every acknowledged job was
    /// processed, and that every holder that lost a lock was notified.
    func finish() async throws {
        try await wait(until: "the queue is empty", about: "jobs") {
            guard case .status(let status) = try await client.queue("jobs").query(.status) else { return false }
            guard status.dead == 0 else { throw SoakFailure("jobs have become dead letters: \(status)", about: "jobs") }
            return status.bytes == 0
        }
        for application in running { try await stop(application) }
        try check()
        if let job = acknowledged.subtracting(jobs.done).min() {
            throw SoakFailure("\(job) was acknowledged, but nobody has done it", about: "\(job) ")
        }
        if let grant = locks.overtaken.first {
            throw SoakFailure("\(grant) was never told that it has lost lock \(grant.lock)", about: grant.process)
        }
    }
}
