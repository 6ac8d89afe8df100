import FlotillaConsensus
import FlotillaWire

/// Work whose amount a client decides: queries, long responses and reads from segments. It runs when the event loop has
/// time and its answer has room. So a client that asks too much only waits longer itself.
extension Kernel {
    /// Most flows that are woken together find the room taken by the first, so a turn wakes few.
    private static let flowsWokenPerTurn = 32
    /// Work that has waited longer is refused. Its client may have given up and asked again, and answers that nobody wants
    /// would fill the connection.
    private static let workPatience = Duration.seconds(4)

    /// Whether work may run without waiting.
    func mayRun(needing need: WaitingWork.Need, in flow: Int, on link: Link?) -> Bool {
        budget.allowsStep(of: flow) && link?.hasCapacity(for: flow) != false && answerBudget.meets(need, of: flow)
            && !waitingWork.hasWork(before: need, of: flow, on: link)
    }

    /// Lets work wait, or refuses it if too much waits.
    ///
    /// The closures are kept by this kernel, so they can refer to it as `unowned`.
    ///
    /// - Parameter run: does one step, and returns whether that was the last.
    func queueWork(
        needing need: WaitingWork.Need, in flow: Int, on link: Link?, bytes: Int = 0,
        run: @escaping () -> Bool, refuse: @escaping (FlotillaError) -> Void
    ) {
        guard need == .nothing || answerBudget.admitsRequest(of: bytes, flow: flow) else {
            return refuse(FlotillaError(.busy, "too many requests are waiting on \(identity.name)"))
        }
        answerBudget.chargeRequest(of: bytes, flow: flow)
        let item = WaitingWork.Item(bytes: bytes, deadline: now + Self.workPatience, run: run, refuse: refuse)
        waitingWork.add(item, needing: need, to: flow, on: link)
        wakeOrBlock(flow)
    }

    /// Handles a request that may take long, or have a long response.
    ///
    /// - Parameter server: `nil` for a request about the node.
    func serve(
        _ ticket: RequestTicket, by server: HostedServer?, needing need: WaitingWork.Need = .answer, bytes: Int = 0,
        _ work: @escaping (Kernel) -> Void
    ) {
        guard let link = links[ticket.link] else { return }
        let flow = server?.flow ?? TurnBudget.nodeFlow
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

    /// Has a flow wait for time, or for room if it has none for its work.
    func wakeOrBlock(_ flow: Int) {
        if canWork(flow) { budget.wake(flow) } else if waitingWork.hasWork(flow) { waitingWork.block(flow) }
    }

    private func canWork(_ flow: Int) -> Bool { waitingWork.hasWork(flow) { answerBudget.meets($0, of: flow) } }

    /// - Returns: whether a step has run.
    func runWaitingWork(of flow: Int) -> Bool {
        let answers = answerBudget
        let lane = waitingWork.dequeueLane(
            of: flow, where: { answers.meets($0, of: flow) }, stall: { answers.chargeOutput(on: $0, to: flow) })
        guard let lane, let item = lane.items.first else { return false }
        let began = stopwatch()
        let isGivenUp = lane.link.map { !$0.isOpen || item.deadline <= now } ?? false
        if isGivenUp {
            item.refuse(FlotillaError(.busy, "the request has waited too long behind others on \(identity.name)"))
        }
        if isGivenUp || item.run() {
            lane.items.removeFirst()
            answers.releaseRequest(of: item.bytes, flow: flow)
        }
        if let link = lane.link { answers.chargeOutput(on: link, to: flow) }
        waitingWork.putBack(lane)
        endStep(of: servers[flow: flow], since: began)
        return true
    }

    /// Refuses the work of a server that leaves the tables.
    func refuseWaitingWork(of server: HostedServer, _ error: FlotillaError) {
        for item in waitingWork.drain(of: server.flow) {
            answerBudget.releaseRequest(of: item.bytes, flow: server.flow)
            item.refuse(error)
        }
    }

    /// Wakes the flows that have got the room that they were waiting for.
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

    /// While room is short, closes the connections of clients that have stopped reading, the largest first.
    func closeStalledClients() {
        guard answerBudget.isShort, waitingWork.waitsForCapacity else { return }
        let stalled = answerBudget.links.filter {
            $0.isOpen && $0.isStalled(for: configuration.suspicionCeiling, at: now)
        }
        // A share of them with each check, so that thousands are gone within seconds.
        for link in stalled.sorted(by: { $0.unsentBytes > $1.unsentBytes }).prefix(1 + stalled.count / 8) {
            let client = link.caller.address.map { "the client at \($0)" } ?? "a client"
            let reason =
                "\(client) has not read \(link.unsentBytes) bytes of responses, and other clients need the memory"
            refuseConnection(link, FlotillaError(.busy, reason), sendsError: false)
        }
    }
}

extension AnswerBudget {
    fileprivate func meets(_ need: WaitingWork.Need, of flow: Int) -> Bool {
        switch need {
        case .nothing: true
        case .read: admitsRead(of: flow)
        case .answer: admitsAnswer(of: flow)
        }
    }
}
