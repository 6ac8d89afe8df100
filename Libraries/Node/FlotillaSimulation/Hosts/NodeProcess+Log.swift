import FlotillaKernel
import FlotillaStorage
import FlotillaWire

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Runs the write-ahead log of a simulated process, driven by the completions of disk operations.
extension NodeProcess {
    func openLog(settings: WALSettings, mode: WALWriteMode, recovered: RecoveredNode) {
        preparer = WALFilePreparer(settings: settings, mode: mode, nodeID: nodeID)
        let view = mount { [self] completion in
            guard isAlive else { return }
            log?.complete(completion)
            planIdle()
            endIfStopped()
        }
        let opened = WriteAheadLog(
            settings: settings, mode: mode, start: recovered.start, fileSystem: view,
            handlers: WriteAheadLog.Handlers(
                durable: { [unowned self] in forwardNotices($0, status: $1) },
                failure: { [unowned self] in
                    checkCapacity($0); logFailed($0)
                },
                prepare: { [unowned self] in prepare($0, delay: $1) },
                remove: { [unowned self] in remove($0, from: settings.directory, delay: $1) },
                retry: { [unowned self] in retry(after: $0) }))
        log = opened
        opened.start()
    }

    /// Passes durability notices to the kernel after a short delay, as if from another thread.
    private func forwardNotices(_ notices: [DurableNotice], status: WALStatus) {
        computer.earlyRemovals.becameDurable(notices)
        lastNotices = max(lastNotices, scheduler.now + world.plan.options.handover(&computer.random))
        scheduler.at(lastNotices) { [self] in
            computer.whenAwake(self) { [self] in
                guard isServing, let kernel else { return }
                tellTime()
                world.checker.became(notices)
                kernel.walCompleted(notices, status: status)
                touched()
            }
        }
    }

    /// Checks that an injected fault explains an error. Any other error is a bug in storage or in the simulated disk.
    func checkCause(_ error: StorageError) {
        guard let cause = error.cause, cause.errno != EIO, !cause.isOutOfSpace else { return }
        world.fail(.recovery, "node \(computer.name) fails in a way that no fault explains: \(error)")
    }

    /// Checks that the write-ahead log did not fail for lack of disk space. The log must instead wait for space,
    /// however long that takes.
    private func checkCapacity(_ error: StorageError) {
        guard error.cause?.isOutOfSpace == true else { return }
        world.fail(.liveness, "node \(computer.name) ends, and its disk is only full: \(error)")
    }

    private func retry(after delay: UInt64) {
        scheduler.after(delay) { [self] in computer.whenAwake(self) { [self] in log?.retry() } }
    }

    /// Terminates and restarts the process after the kernel has reported a disk failure. Also checks that a disk that
    /// is reported as hung was really slowed down.
    func diskFailed(_ error: StorageError) {
        if error.code == .hung {
            world.report.hungDisks += 1
            if !computer.disk.hasBeenSlow {
                world.fail(.kernel, "node \(computer.name) ends because of a disk that works: \(error)")
            }
        }
        logFailed(error)
    }

    /// Runs a background storage job. The job's outcome reaches the kernel after a short delay, as if from another
    /// thread.
    func start(_ job: StorageJob) {
        guard let worker else { return }
        world.report.note(job)
        if case .removeServer = job.work {
            computer.earlyRemovals.removesFiles(of: job.server, isDiskFull: log?.status.diskFull == true)
        }
        Task(executorPreference: world.executor) { [self] in
            let outcome = await worker.run(job)
            guard isAlive else { return }
            scheduler.after(world.plan.options.handover(&computer.random)) { [self] in
                computer.whenAwake(self) { [self] in
                    guard isServing, let kernel else { return }
                    tellTime()
                    kernel.engine.jobEnded(outcome)
                    touched()
                }
            }
        }
    }

    private func logFailed(_ error: StorageError) {
        checkCause(error)
        if error.code == .tooLarge {
            world.fail(.recovery, "node \(computer.name) ends though its disk is well: \(error)")
        }
        world.report.logFailures += 1
        scheduler.after(0) { [self] in
            computer.processEnded(
                self, "its log has failed: \(error)",
                restartAfter: computer.random.time(200_000_000...2_000_000_000))
        }
    }

    private func prepare(_ file: WantedFile, delay: UInt64) {
        guard delay == 0 else {
            return scheduler.after(delay) { [self] in
                computer.whenAwake(self) { [self] in prepare(file, delay: 0) }
            }
        }
        guard isAlive, let preparer, let files else { return }
        let salt = computer.random.bits()
        Task(executorPreference: world.executor) { [self] in
            let result: Result<PreparedFile, FileSystemError>
            do throws(FileSystemError) {
                result = .success(try await preparer.prepare(file, salt: salt, files: files))
            } catch {
                result = .failure(error)
            }
            guard isAlive else { return }
            computer.whenAwake(self) { [self] in prepared(result) }
        }
    }

    private func remove(_ sequences: [UInt64], from directory: String, delay: UInt64) {
        guard delay == 0 else {
            return scheduler.after(delay) { [self] in
                computer.whenAwake(self) { [self] in remove(sequences, from: directory, delay: 0) }
            }
        }
        guard isAlive, let files else { return }
        Task(executorPreference: world.executor) { [self] in
            var failure: FileSystemError?
            do throws(FileSystemError) {
                try await WALFileRemover(directory: directory).remove(sequences, files: files)
            } catch {
                failure = error
            }
            let error = failure
            guard isAlive else { return }
            computer.whenAwake(self) { [self] in
                if let error { log?.removalFailed(error) } else { log?.filesRemoved(sequences.count) }
                endIfStopped()
            }
        }
    }

    private func prepared(_ result: Result<PreparedFile, FileSystemError>) {
        switch result {
        case .success(let file): log?.fileReady(file)
        case .failure(let error): log?.preparationFailed(error)
        }
        endIfStopped()
    }

    /// Schedules a call of the write-ahead log's `idle` method after 20 ms without new records, so that the log marks
    /// its last batch as complete (seals it).
    private func planIdle() {
        guard log?.wantsSeal == true else { return }
        idleNumber += 1
        let number = idleNumber
        scheduler.after(20_000_000) { [self] in
            guard number == idleNumber, isServing else { return }
            computer.whenAwake(self) { [self] in log?.idle() }
        }
    }

    func submit(_ records: [WALRecord]) {
        computer.earlyRemovals.submitted(records)
        computer.writes(records)
        world.checker.handsOver(records, on: computer.number)
        lastRecords = max(lastRecords, scheduler.now + world.plan.options.handover(&computer.random))
        scheduler.at(lastRecords) { [self] in
            computer.whenAwake(self) { [self] in
                idleNumber += 1
                log?.append(records)
            }
        }
    }
}
