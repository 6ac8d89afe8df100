import CFlotilla
import FlotillaConsensus
import FlotillaDNS
import FlotillaKernel
import FlotillaMachine
import FlotillaSecurity
import FlotillaStorage
import FlotillaWire
import Logging
import NIOCore
import NIOPosix

/// Runs a `Kernel` on an event loop: passes events to the kernel, and performs the I/O that the kernel requests.
///
/// Events are processed in batches called *turns*. The first event of a turn schedules the end of the turn after all
/// other work that the loop has queued. A turn therefore includes all data that was readable, and one system call
/// serves many commands without a batching timer.
///
/// This class is not thread-safe, and must be used only on its event loop.
final class NodeRuntime {
    let kernel: Kernel
    private let loop: any EventLoop
    private let isolated: NIOIsolatedEventLoop
    private let wal: WALThread
    private let threads: JobThreads
    private let worker: StorageWorker
    private let machines: MachineRunner
    private let runner: HandlerRunner
    private let failed: (StorageError) -> Void
    let logger: Logger
    var outages = OutageReports()
    var leadership = LeadershipReports()
    var refusals = RefusalReports()
    var droppedEffects = DroppedEffectLog()
    /// The address that the node listens on.
    let listening: NodeAddress
    /// The node's TLS state, or `nil` if the node does not use TLS.
    let security: NodeSecurity?
    /// Whether clients on other hosts can connect without a certificate.
    var isUnprotected = false
    /// The security metrics. Together with `resourceValues`, these are the metrics that the kernel reports but does not
    /// measure itself.
    var securityValues: [NamedValue] = [] { didSet { kernel.hostValues = securityValues + resourceValues } }
    var resourceValues: [NamedValue] = [] { didSet { kernel.hostValues = securityValues + resourceValues } }
    var resources: ResourceWatch?
    /// The memory budget for partially received client frames, or `nil` if the node has no memory limit.
    var uploads: UploadBudget<ConnectionHandler>?
    private var connections: [LinkID: ConnectionHandler] = [:]
    private(set) var connectionLimit: ConnectionLimit
    private var isTurnScheduled = false
    /// Whether the next turn (batch of kernel work) is postponed until the wake-up timer fires, so that the event loop
    /// can read its sockets first.
    private var isPausing = false
    private var wakeUp: Scheduled<Void>?
    private var wakeUpTime: Instant?
    private var isStopped = false

    /// Creates the runtime. Must be called on `loop`.
    ///
    /// - Parameters:
    ///   - security: The node's TLS state, or `nil` if the node does not use TLS.
    ///   - failed: Called with the storage error if the disk fails and the node must stop.
    init(
        kernel: Kernel, loop: any EventLoop, wal: WALThread, threads: JobThreads, worker: StorageWorker,
        machines: MachineRunner, runner: HandlerRunner, listening: NodeAddress, security: NodeSecurity?,
        connectionLimit: ConnectionLimit,
        logger: Logger,
        failed: @escaping (StorageError) -> Void
    ) {
        loop.preconditionInEventLoop()
        self.kernel = kernel
        self.loop = loop
        isolated = loop.assumeIsolated()
        self.wal = wal
        self.threads = threads
        self.worker = worker
        self.machines = machines
        self.runner = runner
        self.failed = failed
        self.listening = listening
        self.security = security
        self.connectionLimit = connectionLimit
        self.logger = logger
    }

    /// The current time on the monotonic clock for leases and elections. The clock keeps running while the host is
    /// suspended.
    static var now: Instant { Instant(nanoseconds: flotilla_monotonic_nanoseconds()) }

    func updateClock() { kernel.engine.setTime(Self.now, wallClock: flotilla_wall_nanoseconds()) }

    /// Connects to the other nodes and schedules the first wake-up.
    func start() {
        updateClock()
        kernel.advance()
        scheduleTurn()
        identifyProgram()
    }

    /// Computes the identity of this process's executable and passes it to the kernel. The computation reads the whole
    /// executable, so it runs in the background.
    private func identifyProgram() {
        let bound = NIOLoopBound(self, eventLoop: loop)
        let loop = loop
        threads.identifyProgram { program in
            guard let program else { return }
            loop.execute { bound.value.kernel.engine.programIsKnown(program) }
        }
    }

    /// Makes the kernel run queries on another thread, where a trap does not end the process.
    func isolateTraps() {
        // `unowned` is safe because only the runtime calls the kernel.
        kernel.engine.survives = { [unowned self] body, origin in
            var firstNotice: Instant?
            var isFinal = false
            return machines.survives(body) {
                guard let origin, !isFinal else { return }
                if let firstNotice {
                    guard Self.now - firstNotice >= SlowQueryNotice.finalAfter else { return }
                    isFinal = true
                }
                firstNotice = Self.now
                let notice = SlowQueryNotice(server: origin.server, isFinal: isFinal)
                self.connections[origin.link().id]?.interrupt(with: notice.frame)
            }
        }
    }

    // MARK: Events

    /// Registers a newly opened connection with the kernel, and returns the `Link` on which the kernel queues the
    /// connection's outgoing frames.
    ///
    /// - Parameters:
    ///   - speaker: The identity of the remote side, as far as its TLS certificate proves it.
    ///   - address: The remote address.
    func opened(
        _ handler: ConnectionHandler, dial: Engine.Dial?, as speaker: Speaker, from address: NodeAddress?
    ) -> Link {
        updateClock()
        let link =
            dial.map { kernel.engine.connected($0, as: speaker) } ?? kernel.engine.accepted(as: speaker, from: address)
        connections[link.id] = handler
        scheduleTurn()
        return link
    }

    var connectionCount: Int { connections.count }

    /// Returns whether the connection limit allows a new connection, or allows a connection that has just identified
    /// itself to stay open. Counts the refusal, and logs a rate-limited warning, if not.
    func admits(_ newcomer: ConnectionLimit.Newcomer) -> Bool {
        let count = connections.count + (security?.handshakes.count ?? 0) + (newcomer == .unidentified ? 1 : 0)
        if connectionLimit.allows(count, with: newcomer, operators: kernel.engine.operatorConnections) { return true }
        kernel.engine.countRefusedConnection()
        if connectionLimit.isWarningDue(Self.now) {
            logger.warning(
                "connections are refused: \(connections.count) are open, and \(connectionLimit.cause) allows no more")
        }
        return false
    }

    func received(_ buffer: inout ByteBuffer, on link: Link) throws(WireError) {
        updateClock()
        try kernel.engine.receive(&buffer, on: link.id)
    }

    func closed(_ link: Link, reason: String) {
        connections[link.id] = nil
        updateClock()
        kernel.engine.closed(link.id, reason: reason)
        scheduleTurn()
    }

    func walCompleted(_ notices: [DurableNotice], status: WALStatus) {
        updateClock()
        kernel.walCompleted(notices, status: status)
        scheduleTurn()
    }

    /// Passes the state machine of a cluster's local member to `look`, as soon as the state satisfies `consistency`.
    func queryState(
        of cluster: ClusterName, _ consistency: QueryConsistency, timeout: Duration, _ look: @escaping StateLook
    ) {
        updateClock()
        kernel.engine.look(at: cluster, consistency, timeout: timeout, look)
        scheduleTurn()
    }

    private func jobEnded(_ outcome: StorageOutcome) {
        updateClock()
        machines.storage.end(outcome.number)
        kernel.engine.jobEnded(outcome)
        scheduleTurn()
    }

    /// Handles a job of a worker thread that has ended, or else is overdue.
    func handle(_ job: MachineJob, hasEnded: Bool) {
        guard !isStopped else { return }
        updateClock()
        if hasEnded { kernel.engine.machineJobEnded(job) } else { kernel.machineJobIsOverdue(job) }
        if !hasEnded, kernel.engine.areAllWorkersStuck {
            MachineWatchdog.exit("all worker threads have been in calls for longer than machineCallLimit", logger)
        }
        scheduleTurn()
    }

    /// Schedules the processing of the kernel's current batch of events (a turn), after all other events that the event
    /// loop has queued. Must be called after every event.
    func scheduleTurn() {
        guard !isTurnScheduled, !isPausing, !isStopped else { return }
        isTurnScheduled = true
        isolated.execute { self.endTurn() }
    }

    // MARK: The end of a turn

    private func endTurn() {
        isTurnScheduled = false
        guard !isStopped else { return }
        let more = kernel.endTurn()
        performOutput()
        guard more else { return scheduleWakeUp(at: max(kernel.engine.deadline, Self.now + Self.pauseBetweenTurns)) }
        refillSendWindows()
        // The kernel has more work, but the event loop must read its sockets first. Cancel the wake-up timer and set
        // `isPausing`, so that neither the timer nor a finished job runs the kernel again before the sockets are read.
        wakeUp?.cancel()
        (wakeUp, wakeUpTime, isPausing) = (nil, nil, true)
        isolated.execute { self.scheduleWakeUp(at: Self.now + Self.pauseBetweenTurns) }
    }

    /// Sends more bulk data, such as log entries, for as long as the sockets accept it, so that a fast connection does
    /// not idle until the kernel processes its next batch of events.
    private func refillSendWindows() {
        for _ in 0..<8 {
            kernel.engine.fillSendWindows()
            guard !kernel.engine.output.links.isEmpty else { return }
            flushLinks(clientsFirst: false)
        }
    }

    private func flushLinks(clientsFirst: Bool) {
        // Clear the kernel's list of connections with pending output before flushing them. A failed write notifies the
        // kernel synchronously, and the kernel may then add connections to the list.
        var links = kernel.engine.output.links
        kernel.engine.output.links = []
        if clientsFirst { _ = links.partition { !$0.isFromClient } }
        for link in links {
            if let connection = connections[link.id] { connection.flush(link) } else { link.drain { _ in } }
        }
    }

    /// The minimum delay before the kernel continues with pending work. The event loop polls its sockets only when no
    /// task is due, so without this delay a member with a long backlog would starve all network input.
    private static let pauseBetweenTurns = Duration.microseconds(20)

    private func performOutput() {
        let engine = kernel.engine
        // Make the WAL drop the tombstones of these deleted members before submitting new records, because one of the
        // records may create a member that reuses a deleted member's ID.
        if !engine.output.settledDeletions.isEmpty {
            wal.forgetDeletions(engine.output.settledDeletions)
            engine.output.settledDeletions = []
        }
        // Submit the WAL records first, so that the WAL thread writes them while this thread writes to the sockets.
        let hasRecords = !engine.output.records.isEmpty
        if hasRecords { wal.submit(&engine.output.records) }
        if !engine.output.machineJobs.isEmpty {
            for job in exchange(&engine.output.machineJobs, with: []) { machines.run(job) }
        }
        // If there are no new entries, flush the client connections first. The messages to other nodes are then mostly
        // commit notices, which are less urgent than replies to clients.
        flushLinks(clientsFirst: !hasRecords)
        for job in engine.output.jobs { start(job) }
        engine.output.jobs = []
        if !engine.output.abandonedJobs.isEmpty {
            for job in exchange(&engine.output.abandonedJobs, with: []) { machines.storage.abandon(job) }
        }
        for call in engine.output.calls {
            if let reason = runner.run(call) { log(.effectDropped(call.server, reason: reason)) }
        }
        engine.output.calls = []
        if let failure = engine.output.failure { failed(failure) }
        let dials = engine.output.dials
        engine.output.dials = []
        for dial in dials { connect(dial, security?.settings) }
        for event in kernel.drainEvents() { log(event) }
        if !engine.output.audits.isEmpty {
            for record in exchange(&engine.output.audits, with: []) { logger.notice("\(record)") }
        }
    }

    private func start(_ job: StorageJob) {
        let bound = NIOLoopBound(self, eventLoop: loop)
        let loop = loop
        let code = job.isOfApplication ? machines.storage.begin(job) : InlineMachineCode()
        threads.run(job, by: worker, code: code) { outcome in loop.execute { bound.value.jobEnded(outcome) } }
    }

    private func scheduleWakeUp(at deadline: Instant) {
        guard !isStopped else { return }
        if let wakeUpTime, wakeUpTime <= deadline { return }
        wakeUp?.cancel()
        wakeUpTime = deadline
        let now = Self.now
        let delay = deadline > now ? Int64(clamping: deadline.nanoseconds - now.nanoseconds) : 0
        wakeUp = isolated.scheduleTask(in: .nanoseconds(delay)) { self.wakeUpDue() }
    }

    private func wakeUpDue() {
        wakeUp = nil
        wakeUpTime = nil
        isPausing = false
        guard !isStopped else { return }
        logLeadership()
        updateClock()
        kernel.engine.noteLogFileFilling(writes: wal.zeroFillPace.completedWrites)
        kernel.advance()
        scheduleTurn()
    }

    // MARK: Connections

    /// Opens a connection to another node.
    ///
    /// - Parameter settings: The TLS settings, or `nil` for an unencrypted connection.
    private func connect(_ dial: Engine.Dial, _ settings: TLSSettings?) {
        let bound = NIOLoopBound(self, eventLoop: loop)
        let timeout = kernel.engine.dialTimeout
        ClientBootstrap(group: loop)
            .connectTimeout(TimeAmount(timeout * 2 / 5))
            .peerOptions()
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let boundary = try settings?.secure(channel, to: dial.address, within: TimeAmount(timeout))
                    let handler = ConnectionHandler(runtime: bound.value, dial: dial, boundary: boundary)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .connect(toHost: dial.address.host, port: Int(dial.address.port), on: loop)
            .flatMap { $0.whenSecured(settings != nil) }
            .whenFailure { error in
                let runtime = bound.value
                if settings != nil, let failure = error as? TLSFailure, runtime.mayDialPlain(dial, after: failure) {
                    return runtime.connect(dial, nil)
                }
                runtime.log(ConnectFailure(error), to: dial)
                runtime.updateClock()
                runtime.kernel.engine.connectFailed(dial)
                runtime.scheduleTurn()
            }
    }

    // MARK: Stop

    /// Notifies the other nodes of the shutdown, sends the remaining output and closes all connections.
    func stop() {
        updateClock()
        kernel.stop()
        kernel.engine.refuseReads()
        _ = kernel.endTurn()
        kernel.engine.sayGoodbye()
        performOutput()
        isStopped = true
        machines.storage.stop()
        resources?.stop()
        wakeUp?.cancel()
        for connection in connections.values { connection.close() }
    }
}

extension ClientBootstrap {
    fileprivate func peerOptions() -> ClientBootstrap {
        channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.recvAllocator, value: NodeRuntime.receiveAllocator)
            .channelOption(.writeBufferWaterMark, value: NodeRuntime.waterMark)
    }
}

extension NodeRuntime {
    /// Allocates large receive buffers, so that one read delivers many frames and the kernel can process them as one
    /// batch.
    static let receiveAllocator = AdaptiveRecvByteBufferAllocator(minimum: 4_096, initial: 65_536, maximum: 262_144)
    /// The write buffer limits of a connection. Above the high mark, the backlog is reported to the kernel. When the
    /// backlog falls below the low mark, the kernel runs again and can send more.
    static let waterMark = ChannelOptions.Types.WriteBufferWaterMark(low: 15 << 10, high: 16 << 10)
}
