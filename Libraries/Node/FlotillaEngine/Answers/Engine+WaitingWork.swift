import FlotillaConsensus
import FlotillaWire

/// Schedules work whose amount depends on the client: queries, long responses and reads from segments. Such work runs
/// only when the event loop has time and there is memory for the response, so a client that sends too many requests
/// delays only itself.
extension Engine {
    /// The maximum number of flows that one event loop turn resumes after they have waited for response memory. The
    /// number is small, because the first flows usually consume all of the freed memory.
    private static let flowsWokenPerTurn = 32
    /// How long a queued client request may wait before it is rejected. By then the client may have timed out and
    /// retried, and obsolete responses would fill the connection.
    private static let workTimeout = Duration.seconds(4)

    /// Returns whether work for a client can run immediately: the event loop has time, the memory for `need` is
    /// available, and no queued work would be overtaken.
    func mayRun(needing need: WaitingWork.Need, in flow: Flow, on link: Link?) -> Bool {
        budget.allowsStep(of: flow) && link?.hasCapacity(for: flow) != false && isMet(need, of: flow)
            && !waitingWork.hasWork(before: need, of: flow, on: link)
    }

    /// Queues work to run later, or calls `refuse` with a `busy` error if the waiting requests use too much memory.
    ///
    /// The engine stores the closures, so they can capture the engine as `unowned`.
    ///
    /// - Parameter run: performs one step of the work, and returns whether the work is complete.
    func queueWork(
        needing need: WaitingWork.Need, in flow: Flow, on link: Link?, bytes: Int = 0,
        run: @escaping () -> Bool, refuse: @escaping (FlotillaError) -> Void
    ) {
        queueWork(.call(run), needing: need, in: flow, on: link, bytes: bytes, refuse: refuse)
    }

    func queueWork(
        _ step: WaitingWork.Step, needing need: WaitingWork.Need, in flow: Flow, on link: Link?, bytes: Int,
        refuse: @escaping (FlotillaError) -> Void
    ) {
        guard need == .nothing || answerBudget.admitsRequest(of: bytes, flow: flow) else {
            counters.refusedRequests += 1
            return refuse(FlotillaError(.busy, "too many requests are waiting on \(identity.name)"))
        }
        answerBudget.chargeRequest(of: bytes, flow: flow)
        let item = WaitingWork.Item(bytes: bytes, deadline: now + Self.workTimeout, step: step, refuse: refuse)
        waitingWork.add(item, needing: need, to: flow, on: link)
        wakeOrBlock(flow)
    }

    /// Runs `work` for a request that may be slow or have a long response. If the event loop has no time or the
    /// response has no memory, the work is queued instead.
    ///
    /// - Parameter server: the member that the request addresses, or `nil` if the request addresses the node.
    func serve(
        _ ticket: RequestTicket, by server: HostedServer?, needing need: WaitingWork.Need = .answer, bytes: Int = 0,
        _ work: @escaping (Engine) -> Void
    ) {
        guard let link = links[ticket.link] else { return }
        let flow = server?.flow ?? .node
        guard mayRun(needing: need, in: flow, on: link) else {
            return queueWork(needing: need, in: flow, on: link, bytes: bytes) { [unowned self] in
                work(self)
                return true
            } refuse: { [unowned self] in
                respond(.error($0), to: ticket)
            }
        }
        let began = stopwatch()
        work(self)
        answerBudget.chargeOutput(on: link, to: flow)
        endStep(of: server, since: began)
    }

    /// Schedules `flow` for time on the event loop if its queued work can run, and otherwise marks the flow as waiting
    /// for memory.
    func wakeOrBlock(_ flow: Flow) {
        if canWork(flow) {
            budget.wake(flow)
        } else if waitingWork.hasWork(flow, where: { $0 != .machine || isMachineFree(of: flow) }) {
            waitingWork.block(flow)
        }
    }

    private func canWork(_ flow: Flow) -> Bool { waitingWork.hasWork(flow) { isMet($0, of: flow) } }

    private func isMet(_ need: WaitingWork.Need, of flow: Flow) -> Bool {
        switch need {
        case .nothing: true
        case .read: answerBudget.admitsRead(of: flow)
        case .answer: answerBudget.admitsAnswer(of: flow)
        case .machine: answerBudget.admitsAnswer(of: flow) && isMachineFree(of: flow)
        }
    }

    /// Runs one step of the queued client work of `flow`. Work that has expired or whose connection has closed is
    /// rejected instead.
    ///
    /// - Returns: `false` if the flow has no work that can run.
    func runWaitingWork(of flow: Flow) -> Bool {
        let answers = answerBudget
        let lane = waitingWork.dequeueLane(
            of: flow, where: { isMet($0, of: flow) }, stall: { answers.chargeOutput(on: $0, to: flow) })
        guard let lane, let item = lane.items.first else { return false }
        let began = stopwatch()
        let isGivenUp = lane.link.map { !$0.isOpen || item.deadline <= now } ?? false
        if isGivenUp {
            item.refuse(FlotillaError(.busy, "the request has waited too long behind others on \(identity.name)"))
        }
        var (isComplete, hasQueries) = (isGivenUp, false)
        if !isGivenUp {
            switch item.step {
            case .call(let run): isComplete = run()
            case .queries: hasQueries = true
            }
        }
        if isComplete {
            lane.items.removeFirst()
            answers.releaseRequest(of: item.bytes, flow: flow)
        }
        if let link = lane.link { answers.chargeOutput(on: link, to: flow) }
        waitingWork.putBack(lane)
        if hasQueries, let server = servers[flow: flow] { answerReadyQueries(of: server) }
        endStep(of: servers[flow: flow], since: began)
        return true
    }

    /// Rejects all queued work of a member that is being removed from the engine's tables.
    func refuseWaitingWork(of server: HostedServer, _ error: FlotillaError) {
        for item in waitingWork.drain(of: server.flow) {
            answerBudget.releaseRequest(of: item.bytes, flow: server.flow)
            item.refuse(error)
        }
    }

    /// Resumes the flows that were waiting for memory for their responses, if enough memory has become available.
    func resumeWaitingWork() {
        guard answerBudget.settle() || waitingWork.mayUnblockMore else { return }
        waitingWork.resumeLanes()
        let flows = waitingWork.blockedFlows(atMost: Self.flowsWokenPerTurn) { flow in
            let hasEntries = servers[flow: flow].map(hasMoreToApply) ?? false
            return canWork(flow) || answerBudget.admitsReplies(of: flow) && (hasEntries || !waitingWork.hasWork(flow))
        }
        waitingWork.unblock(flows, areAll: flows.count < Self.flowsWokenPerTurn)
        for flow in flows { budget.wake(flow) }
    }

    /// Frees response memory when it is scarce, by closing the connections of clients that have stopped reading.
    /// Connections with the most unsent bytes are closed first.
    func closeStalledClients() {
        guard answerBudget.isShort, waitingWork.waitsForCapacity else { return }
        let stalled = answerBudget.links.filter {
            $0.isOpen && $0.isStalled(for: configuration.suspicionCeiling, at: now)
        }
        // Close an eighth of the stalled connections in each check, so that even thousands are closed within seconds.
        for link in stalled.sorted(by: { $0.unsentBytes > $1.unsentBytes }).prefix(1 + stalled.count / 8) {
            let client = link.caller.address.map { "the client at \($0)" } ?? "a client"
            let reason =
                "\(client) has not read \(link.unsentBytes) bytes of responses, and other clients need the memory"
            refuseConnection(link, FlotillaError(.busy, reason), sendsError: false)
        }
    }

    /// Runs `work` as soon as the node has the time and the memory for a response to a request that concerns no member.
    package func serveForNode(_ ticket: RequestTicket, _ work: @escaping (Engine) -> Void) {
        serve(ticket, by: nil, work)
    }
}
