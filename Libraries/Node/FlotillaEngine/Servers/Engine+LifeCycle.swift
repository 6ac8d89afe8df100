import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The steps with which the engine's delegate creates, stops, starts and removes a member.
extension Engine {
    // MARK: Creation

    /// Returns the state machine of a new member.
    ///
    /// - Parameter isNewCluster: Whether to reject a state machine that declares something that is never called.
    package func makeFirstMachine(
        for creation: ServerCreation, isNewCluster: Bool
    ) throws(FlotillaError) -> HostedMachine {
        addToGate(creation)
        do throws(FlotillaError) {
            let machine = try makeMachine(for: creation)
            if isNewCluster, case let ignored = machine.ignoredDeclarations, !ignored.isEmpty {
                throw FlotillaError(.invalidArgument, ignored.joined(separator: ". "))
            }
            return machine
        } catch {
            gate.remove(creation.uid)
            throw error
        }
    }

    /// Starts a new member. The delegate learns through `changeIsDurable` when the member would survive a crash.
    ///
    /// - Parameter prepare: Receives the member before the engine adds it, and before any call of the delegate for it.
    package func create(
        _ creation: ServerCreation, machine: HostedMachine, prepare: (HostedServer) -> Void
    ) -> HostedServer {
        let log = ServerLog(
            uid: creation.uid, cluster: creation.clusterID, table: MemoryTable(), files: nil,
            policy: storagePolicies.policy(for: creation.clusterName))
        let server = host(
            creation, machine: machine, state: .fresh(creation.initial), log: log, restart: RestartPoint(),
            prepare: prepare)
        server.awaitsCreationRecord = true
        output.records.append(.serverCreated(creation))
        output.events.append(.serverStarted(creation.id, creation.clusterID))
        return server
    }

    /// Changes what clients can do with a member. Only a member that the engine has not added yet can be hidden.
    package func expose(_ server: HostedServer, as exposure: HostedServer.Exposure) {
        switch exposure {
        case .frozen, .activated: servers.reveal(server, as: exposure)
        case .hidden:
            precondition(servers[server.uid] == nil, "clients already know \(server.creation.id)")
            server.exposure = exposure
        case .ordinary:
            precondition(server.isObsolete || !server.isHidden, "\(server.creation.id) can't be found by its name")
            server.exposure = exposure
        }
    }

    // MARK: Stopping and starting again

    /// Replaces a running member with a placeholder that only maintains the log, and returns the placeholder. The
    /// caller must first cancel the member's jobs and refuse its requests.
    ///
    /// If the placeholder has `isStopPending`, the delegate learns through `changeIsDurable` when the stop is complete.
    package func stop(_ server: HostedServer) -> HostedServer {
        precondition(open.server !== server, "\(server.creation.id) has entries that are not in its log")
        if server.monitors.leads { releaseSessions(of: server) }
        removeFromLists(server)
        let placeholder = HostedServer(
            slot: server.slot, creation: server.creation, core: recoveredCore(of: server), machine: AbsentMachine(),
            log: ServerLog(succeeding: server.log, isStarting: false), restart: restartPoint(of: server),
            answerBudget: answerBudget)
        SurvivingState(of: server).pass(to: placeholder)
        (placeholder.applied, placeholder.appliedTerm) = (server.applied, server.appliedTerm)
        placeholder.machineVersion = server.machineVersion
        let writes = PendingWrites(
            entries: server.core.durableIndex < server.core.lastIndex
                ? (server.core.lastIndex, server.core.logEpoch, server.core.durableIndex) : nil,
            hardState: server.core.isHardStateDurable ? nil : server.core.hardState)
        if !writes.isEmpty { placeholder.pendingWrites = writes }
        servers.stop(server, leaving: placeholder)
        sweep.markActive(server.slot)
        updateTracking(of: placeholder)
        return placeholder
    }

    /// Returns the `RestartPoint` of a member that stops while its node keeps running. The value tells the member, when
    /// it starts again, which entries it may already have applied.
    ///
    /// The member's current applied index is known exactly. However, the member may have applied entries beyond that
    /// index before the node's last restart. That possibility remains until the member has applied an entry of a later
    /// term than its term at the node's restart.
    private func restartPoint(of server: HostedServer) -> RestartPoint {
        RestartPoint(
            applied: max(server.applied, server.restart.applied),
            lastIndex: max(server.applied, server.restart.lastIndex),
            term: server.appliedTerm > server.restart.term ? .zero : server.restart.term)
    }

    /// Returns the Raft state that `server` would have after a restart of its node.
    private func recoveredCore(of server: HostedServer) -> RaftServer {
        RaftServer(
            uid: server.uid, settings: configuration.raft, recovered: server.core.stateToRecover, seed: random.next(),
            now: now)
    }

    func entriesDurable(ofStopped uid: ServerUID, epoch: LogEpoch, through index: LogIndex) {
        guard let placeholder = servers[stopped: uid], let entries = placeholder.pendingWrites?.entries,
            entries.epoch <= epoch, entries.index <= index
        else { return }
        placeholder.pendingWrites?.entries = nil
        finishStopIfDurable(placeholder)
    }

    func hardStateDurable(ofStopped uid: ServerUID, _ state: HardState) {
        guard let placeholder = servers[stopped: uid], placeholder.pendingWrites?.hardState == state else { return }
        placeholder.pendingWrites?.hardState = nil
        finishStopIfDurable(placeholder)
    }

    private func finishStopIfDurable(_ placeholder: HostedServer) {
        guard placeholder.pendingWrites?.isEmpty == true else { return }
        placeholder.pendingWrites = nil
        delegate.changeIsDurable(.stopped(placeholder: placeholder))
    }

    /// Starts a stopped member again, as if its node had restarted. `prepare` is as for `create`.
    package func resume(_ placeholder: HostedServer, prepare: (HostedServer) -> Void) {
        precondition(placeholder.isStopped && !placeholder.isStopPending, "\(placeholder.creation.id) has not stopped")
        servers.remove(placeholder)
        capacity.states.remove(placeholder.slot)
        let (machine, failure) = makeMachineOrFail(for: placeholder.creation, next: placeholder.applied.next)
        let server = host(
            placeholder.creation, machine: machine, state: placeholder.core.stateToRecover,
            log: ServerLog(succeeding: placeholder.log, isStarting: true), restart: placeholder.restart,
            prepare: prepare)
        SurvivingState(of: placeholder).pass(to: server)
        if let failure { halt(server, failure, isLocal: true) }
        recoverDistrust(of: server)
        restoreFromSnapshot(server)
        for peer in server.sharingPeers where peer.isUp { exchangeLeaderships(with: peer) }
        output.events.append(.serverStarted(server.creation.id, server.creation.clusterID))
        markDirty(server)
    }

    /// Forgets the crashes and the divergence that would halt a member at its next start.
    package func forgetFaults(of server: HostedServer) {
        applyMark.clear(server.uid)
        saveDistrust(nil, of: server.uid)
    }

    // MARK: Removal

    /// Removes a running or stopped member. The caller must then cancel the member's jobs and refuse its requests.
    package func remove(_ server: HostedServer) {
        servers.remove(server)
        removeFromLists(server)
        forgetFaults(of: server)
        server.pendingWrites = nil
        gate.remove(server.uid)
        entryMemory.remove(server.table)
    }

    private func removeFromLists(_ server: HostedServer) {
        stopSharing(server)
        capacity.states.remove(server.slot)
        capacity.halted.remove(server.slot)
        links.forget(server)
    }

    /// Closes the log of a member, and rejects the requests that wait for the member and have changed nothing.
    package func refuseWaitingRequests(of server: HostedServer, _ error: FlotillaError) {
        respond(.error(error), to: server.snapshotWaiters.drain())
        respond(.error(error), to: server.applyWaiters.drain())
        respond(.error(error), to: server.logWaiters.drain())
        logs.close(server, because: error)
        answerUploader(of: server, .error(error))
        reject(entryMemory.drain(&server.delayed) + entryMemory.drain(&server.lowPriority), by: server, error)
        refuseWaitingWork(of: server, error)
        respond(.error(error), to: server.transferWaiters.drain())
        respond(.error(error), to: server.sessions.waiters.drain())
    }

    /// Rejects the queries that a member has accepted, and reports an unknown outcome for the commands in its log.
    package func refuseAcceptedRequests(of server: HostedServer, _ error: FlotillaError) {
        for ticket in server.reads.removeExpired(Instant(nanoseconds: .max)) { refuse(ticket, of: server, error) }
        // The other members may have committed the commands.
        let unknown = FlotillaError(
            .outcomeUnknown,
            "the member of \(server.creation.clusterName) that accepted the command was removed or stopped")
        reject(server.pending.drain(from: .zero), by: server, unknown)
        rejectLateReplies(of: server, unknown)
        reject(server.displaced.drain().map(\.waiter), by: server, unknown)
    }

    /// Starts to write the entries of a member into segments before its removal, and returns whether a job does that.
    package func startFinalFlush(of server: HostedServer, because error: FlotillaError) -> Bool {
        logs.startFinalFlush(of: server, because: error)
    }

    /// Releases the files of the write-ahead log that only removed members needed.
    package func releaseLogFiles() { logs.releaseLogFiles() }
}
