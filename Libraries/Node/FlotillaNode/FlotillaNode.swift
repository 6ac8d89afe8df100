import CFlotilla
import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle
import Synchronization

/// A node, which hosts members of any number of clusters and serves clients and other nodes on one port.
///
/// Applications usually embed a node through `StoreService`, which creates and runs the node. Use the node to read the
/// state of a local member directly:
///
/// ```swift
/// let overview = try await node.query(ClusterName("kv"), of: KeyValue.self) { machine, _ in machine.overview }
/// ```
public final class FlotillaNode: Service {
    /// The node's configuration.
    public let configuration: NodeConfiguration
    /// The node's logger.
    public let logger: Logger
    private let machines: MachineRegistry
    private let handlers: [String: MachineHandler]
    private let onReady: @Sendable (NodeAddress) -> Void
    /// Gives callers in the same process access to the node while it is running.
    let handle = NodeHandle()

    /// Creates a node, which starts when you call `run()`.
    ///
    /// - Parameters:
    ///   - configuration: The node's settings.
    ///   - machines: The state machines that the node can run.
    ///   - handlers: The functions that state machines can call with `Effects.call`, by name.
    ///   - logger: The logger for state changes, warnings and errors.
    ///   - onReady: Called with the listen address as soon as the node accepts connections.
    @_documentation(visibility: internal)
    public init(
        configuration: NodeConfiguration, machines: MachineRegistry, handlers: [String: MachineHandler] = [:],
        logger: Logger = Logger(label: "flotilla"), onReady: @escaping @Sendable (NodeAddress) -> Void = { _ in }
    ) {
        self.configuration = configuration
        self.machines = machines
        self.handlers = handlers
        self.logger = logger
        self.onReady = onReady
    }

    /// Runs the node until the task is cancelled, the service group shuts down gracefully, or the node fails.
    ///
    /// The node locks its data directory, recovers its members, and then serves requests. You can call this method
    /// again after the previous call has finished.
    ///
    /// On shutdown, the node notifies the other nodes. The method returns when all accepted writes are durable and all
    /// background jobs have finished.
    ///
    /// The node does not wait indefinitely for an unresponsive disk. The method throws `hung` if the write-ahead log
    /// completes no operation for `KernelConfiguration.diskHangLimit`, or if background jobs complete no operation for
    /// three times as long. Exit the process after this error, because threads remain blocked on the disk and the data
    /// directory may remain locked.
    ///
    /// - Throws: `StorageError` if a setting is invalid, a write fails, the disk hangs, or the data directory is
    ///   locked, is corrupted or belongs to another node. `FlotillaError` if the node cannot listen on its address, or
    ///   if two state machines are registered under the same name.
    public func run() async throws {
        handle.setStarting()
        do { try await serve() } catch {
            handle.setEnded(error)
            throw error
        }
    }

    private func serve() async throws {
        try machines.checkNames()
        let security = try await SecurityFiles(configuration)
        let threads = JobThreads()
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let storage: NodeStorage
        do { storage = try await open(on: threads.background) } catch {
            // Stop the job threads. Their only task, opening the storage, has already failed, so this call blocks only
            // briefly.
            threads.stop()
            await shutDown(group)
            throw error
        }
        var failure: (any Error)?
        do { try await run(storage, security, on: group.next(), threads) } catch { failure = error }
        failure = await step(after: failure) {
            try await jobTimeout.run(
                on: "data directory \(storage.directory.path)", { threads.stop() },
                progress: { storage.files.progress.map { $0 &+ storage.zeroFillPace.completedWrites } }
            )
        }
        // Stop the event loop only after the threads that report their results to it. A thread that is blocked on a
        // hung disk can resume at any time, so the event loop then keeps running.
        failure = await step(after: failure) { await shutDown(group) }
        // Unlock last, because the next owner of the lock needs exclusive access to the files.
        failure = await step(after: failure) { try await storage.unlock(jobTimeout) }
        if let failure { throw failure }
    }

    private func open(on thread: BackgroundThread) async throws -> NodeStorage {
        let configuration = configuration
        let storage = try await withTaskExecutorPreference(thread.executor) {
            try await NodeStorage.open(
                configuration, progress: { [logger] in logger.info("recovering: \($0)") },
                applyMarkFailed: { [logger] in
                    logger.warning("a machine that traps may end this node more than twice: it can't be noted: \($0)")
                },
                restrictingFailed: { logger.warning("other users of this host may be able to read the data: \($0)") })
        }
        log(storage)
        return storage
    }

    private func shutDown(_ group: MultiThreadedEventLoopGroup) async {
        do { try await group.shutdownGracefully() } catch { logger.warning("the event loop ended with \(error)") }
    }

    private func run(
        _ storage: NodeStorage, _ security: SecurityFiles, on loop: any EventLoop, _ threads: JobThreads
    ) async throws {
        let runtime = NIOLoopBoundBox<NodeRuntime?>.makeEmptyBox(valueType: NodeRuntime.self, eventLoop: loop)
        let ended = loop.makePromise(of: Void.self)
        let listener: any Channel
        do { listener = try await listen(on: loop, runtime: runtime) } catch {
            ended.succeed()
            throw error
        }
        var walConfiguration = WALThread.Configuration(
            settings: storage.settings, mode: storage.mode, nodeID: storage.directory.nodeID, start: storage.start)
        walConfiguration.files = storage.files
        walConfiguration.zeroFillPace = storage.zeroFillPace
        // Record a failure of the write-ahead log separately from the `ended` promise. The log can also fail during
        // shutdown, when that promise has already completed.
        let logFailure = Mutex<StorageError?>(nil)
        let wal = WALThread(
            walConfiguration, background: threads.logFiles,
            durable: { notices, status in
                loop.execute { runtime.value?.walCompleted(notices, status: status) }
            },
            failure: { error in
                logFailure.withLock { $0 = error }
                ended.fail(error)
            })
        let runner = HandlerRunner(handlers, logger: logger)
        let workers = MachineRunner(
            configuration, hasApplication: !configuration.ownsProcess || !machines.names.allSatisfy(machines.isProven),
            gate: storage.gate, loop: loop, logger: logger
        ) { job, hasEnded in loop.execute { runtime.value?.handle(job, hasEnded: hasEnded) } }
        var failure: (any Error)?
        var follower: Task<Void, Never>?
        do {
            let address = try await start(
                storage, security, wal: wal, threads: threads, workers: workers, runner: runner, listener: listener,
                runtime: runtime,
                ended: ended)
            handle.setRunning(NodeHandle.Running(address: address, loop: loop, runtime: runtime))
            follower = Task { [handle] in
                // Ignore changes to the certificates or the access file that are detected after the node has begun to
                // stop.
                await security.follow { change in
                    if !Task.isCancelled { _ = handle.execute { $0.applySecurityChange(change) } }
                }
            }
            onReady(address)
            try await waitForEnd(of: ended)
        } catch {
            failure = error
            ended.fail(error)
        }
        // Cancel the task that watches the certificates and the access file, but do not await it, because it may be
        // reading from an unresponsive disk.
        follower?.cancel()
        handle.setEnded(failure ?? FlotillaError(.shuttingDown, "node \(configuration.name) was stopped"))
        await stop(listener, runtime: runtime)
        failure = await step(after: failure) {
            // Stopping the write-ahead log makes all submitted records durable.
            try await logTimeout.run(
                on: "write-ahead log \(storage.settings.directory)", { wal.stop() },
                progress: { wal.completedOperations })
            if let error = logFailure.withLock({ $0 }) { throw error }
        }
        await workers.stop()
        await runner.stop()
        if let failure { throw failure }
    }

    private func log(_ storage: NodeStorage) {
        let report = storage.report
        logger.info(
            "recovered \(report.bytes) bytes of log from \(report.files) files in \(report.nanoseconds / 1_000_000) ms",
            metadata: [
                "node": "\(storage.directory.nodeID)", "incarnation": "\(storage.directory.incarnation)",
                "torn_bytes": "\(report.tornBytes)", "batches": "\(report.batches)",
            ])
        if PosixFileSystem.skipsDirectorySyncs.load(ordering: .relaxed) {
            logger.warning(
                "the file system of \(configuration.dataDirectory) can't be asked to make names in directories durable; it must do so by itself"
            )
        }
        for corruption in report.harmless { logger.warning("harmless damage: \(corruption)") }
    }

    // MARK: Start

    /// Binds the port without accepting connections yet, so that an address conflict is detected before the kernel is
    /// created.
    private func listen(
        on loop: any EventLoop, runtime: NIOLoopBoundBox<NodeRuntime?>
    ) async throws -> any Channel {
        let address = configuration.listen
        do {
            let bootstrap = ServerBootstrap(group: loop)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
                .serverChannelOption(.backlog, value: 256)
                .serverChannelOption(.autoRead, value: false)
                .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                // TCP keep-alive detects clients whose host has disappeared without closing the connection.
                .childChannelOption(.socketOption(.so_keepalive), value: 1)
                .childChannelOption(.recvAllocator, value: NodeRuntime.receiveAllocator)
                .childChannelOption(.writeBufferWaterMark, value: NodeRuntime.waterMark)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        guard let runtime = runtime.value else { throw ChannelError.ioOnClosedChannel }
                        try runtime.accept(channel)
                    }
                }
            if let socket = configuration.reservedPort?.releaseDescriptor() {
                return try await bootstrap.withBoundSocket(socket).get()
            }
            return try await bootstrap.bind(host: address.host, port: Int(address.port)).get()
        } catch {
            throw FlotillaError(.unreachable, "can't listen on \(address): \(error)")
        }
    }

    /// Creates the kernel and accepts connections.
    private func start(
        _ storage: NodeStorage, _ files: SecurityFiles, wal: WALThread, threads: JobThreads, workers: MachineRunner,
        runner: HandlerRunner,
        listener: any Channel, runtime: NIOLoopBoundBox<NodeRuntime?>, ended: EventLoopPromise<Void>
    ) async throws -> NodeAddress {
        let port = listener.localAddress?.port.map { UInt16(clamping: $0) } ?? configuration.listen.port
        let listening = NodeAddress(host: configuration.listen.host, port: port)
        let identity = Hello.Node(
            id: storage.directory.nodeID, name: configuration.name, incarnation: storage.directory.incarnation,
            address: configuration.advertise ?? listening)
        warnOfWildcard(identity.address)
        let limit = ConnectionLimit(
            memoryBytes: configuration.kernel.memoryPlan?.connections, isEncrypted: files.settings != nil)
        var reading = SegmentReadLimits(openFiles: limit.segments)
        reading.indexBytes = min(reading.indexBytes, configuration.kernel.memoryPlan?.segmentIndexes ?? .max)
        let worker = StorageWorker(
            dataDirectory: storage.directory.path, limits: storage.segmentLimits,
            reading: reading, files: storage.files)
        let loop = listener.eventLoop
        let directoryStart = storage.directory.start
        let (configuration, machines, logger) = (configuration, machines, logger)
        try await loop.submit {
            guard let recovered = storage.recovered.remove(), let applyMark = storage.applyMark.remove() else { return }
            // The signal handler for traps needs an alternate stack, because a state machine may overflow this thread's
            // stack.
            if configuration.handlesTraps { flotilla_take_signal_stack() }
            let kernel = Kernel(
                identity: identity, start: directoryStart,
                configuration: configuration.kernelConfiguration(for: storage.settings),
                registry: machines.loggingIgnoredDeclarations(to: logger),
                seeds: configuration.peers, recovered: recovered, seed: .random(in: .min ... .max),
                now: NodeRuntime.now, wallClock: flotilla_wall_nanoseconds(),
                applyMark: applyMark)
            kernel.engine.stopwatch = { NodeRuntime.now.nanoseconds }
            let security = files.settings.map { settings in
                NodeSecurity(settings, mode: files.mode, limit: limit, on: loop) { isPaused in
                    listener.pauseAccepting(isPaused)
                }
            }
            let created = NodeRuntime(
                kernel: kernel, loop: loop, wal: wal, threads: threads, worker: worker, machines: workers,
                runner: runner,
                listening: listening, security: security, connectionLimit: limit, logger: logger,
                failed: { ended.fail($0.naming(logOf: storage.settings.directory)) })
            runtime.value = created
            if configuration.handlesTraps { created.isolateTraps() }
            if let access = files.access { created.enforce(access) }
            created.isUnprotected = files.isUnprotected
            created.showSecurity()
            created.resources = ResourceWatch(of: created, configuration, storage, threads, on: loop)
            created.uploads = configuration.kernel.memoryPlan.map { UploadBudget(limit: $0.uploads) }
            created.start()
        }.get()
        try await listener.setOption(.autoRead, value: true).get()
        listener.read()
        return listening
    }

    /// Logs a warning if the node advertises a wildcard address. The node does not choose another address, because it
    /// cannot know which of the host's addresses are reachable from other hosts.
    private func warnOfWildcard(_ address: NodeAddress) {
        guard address.host.allSatisfy("0.:".contains) else { return }
        logger.warning(
            """
            this node advertises the address \(address), which nodes and clients on other hosts cannot connect to. Set \
            'advertise' to an address that they can reach
            """)
    }

    // MARK: Shutdown

    private func waitForEnd(of ended: EventLoopPromise<Void>) async throws {
        try await withTaskCancellationOrGracefulShutdownHandler {
            try await ended.futureResult.get()
        } onCancelOrGracefulShutdown: {
            ended.succeed()
        }
    }

    /// Notifies the other nodes of the shutdown, and closes the listener.
    private func stop(_ listener: any Channel, runtime: NIOLoopBoundBox<NodeRuntime?>) async {
        do {
            try await listener.eventLoop.submit { runtime.value?.stop() }.get()
            try await listener.close()
        } catch { logger.warning("closing the listener failed: \(error)") }
    }

    private var logTimeout: DiskTimeout { DiskTimeout(limit: configuration.kernel.diskHangLimit) }

    /// The timeout for background jobs. It is longer than `logTimeout`, because a single operation can fill a whole
    /// write-ahead log file with zeros.
    private var jobTimeout: DiskTimeout { DiskTimeout(limit: configuration.kernel.diskHangLimit * 3) }

    /// Runs one step of the shutdown. Skips the step if the disk hangs, which abandons the threads that are blocked on
    /// the disk.
    ///
    /// - Parameter failure: The error so far, or `nil` during a normal shutdown.
    /// - Returns: The error to report. The first error is kept, except that a `hung` error takes precedence.
    private func step(after failure: (any Error)?, _ body: () async throws -> Void) async -> (any Error)? {
        if let failure, failure.mayHang { return failure }
        do { try await body() } catch {
            guard let failure else { return error }
            guard error.mayHang else { return failure }
            logger.error("the node was ending because of an error: \(failure)")
            return error
        }
        return failure
    }
}

extension Error {
    /// Whether the node's threads may be blocked in system calls indefinitely. The shutdown does not wait for such
    /// threads.
    fileprivate var mayHang: Bool { (self as? StorageError)?.code == .hung }
}

extension Channel {
    /// Pauses or resumes accepting connections on a listening channel.
    fileprivate func pauseAccepting(_ isPaused: Bool) {
        // Ignore errors: setting the option fails only on a listener that is closing.
        try? syncOptions?.setOption(.autoRead, value: !isPaused)
        if !isPaused { read() }
    }
}

extension StorageError {
    /// Adds the write-ahead log's directory to the message of a `hung` error. Returns other errors unchanged.
    fileprivate func naming(logOf directory: String) -> StorageError {
        code == .hung ? StorageError(code, "write-ahead log \(directory): \(message)") : self
    }
}
