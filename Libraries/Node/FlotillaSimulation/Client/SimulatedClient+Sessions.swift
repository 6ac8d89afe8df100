import FlotillaWire
import NIOCore

/// A simulated client's session with one cluster.
struct SimulatedSession {
    var id: UInt64
    /// The ID of the session's cluster. The name is not sufficient, because another cluster may reuse the name later.
    var cluster: ClusterID
    private var next: UInt64 = 1
    private var open: Set<UInt64> = []

    init(id: UInt64, cluster: ClusterID) {
        self.id = id
        self.cluster = cluster
    }

    /// Allocates the next serial number.
    mutating func allocateSerial() -> CommandPrefix.Session {
        open.insert(next)
        defer { next += 1 }
        return CommandPrefix.Session(id: id, serial: next, lowestOpenSerial: open.min() ?? next)
    }

    /// Records that the client no longer waits for a command.
    mutating func close(_ place: CommandPrefix.Session) { open.remove(place.serial) }
}

/// Session handling for the simulated client. A command in a session is resent, to any member that may accept it, until
/// a reply arrives, and is sometimes sent again much later. The command must take effect only once.
extension SimulatedClient {
    // MARK: Opening

    /// Returns `true` if the client has a session with the current cluster or does not use sessions. Otherwise requests
    /// a session from `target` and returns `false`.
    func hasSession(at target: (uid: ServerUID, node: Int)) -> Bool {
        guard world.plan.options.sessions != nil else { return true }
        if let session = sessions[cluster] {
            guard session.cluster != routes[cluster]?.cluster else { return true }
            leave(session)
        }
        guard opening == nil else { return false }
        correlation += 1
        let number = correlation
        opening = (number, target.node)
        ask(.openSession(target.uid, home: nil, timeoutMilliseconds: 1_000), as: number, of: target.node)
        world.scheduler.after(1_200_000_000) { [self] in
            guard opening?.correlation == number else { return }
            opening = nil
            routes[cluster] = nil
            pursue()
        }
        return false
    }

    /// Discards a session whose cluster was recreated under the same name, because the session ID is not valid in the
    /// new cluster.
    private func leave(_ session: SimulatedSession) {
        sessions[cluster] = nil
        for attempt in round where !attempt.isOver && attempt.place?.id == session.id {
            expired(attempt)
        }
    }

    /// Handles the response to a request to open a session. `response` is `nil` if the connection closed first.
    func sessionAnswered(_ response: ClientResponse?) {
        opening = nil
        switch response {
        case .sessionOpened(let opened):
            guard let cluster = routes[self.cluster]?.cluster else { break }
            world.report.sessions += 1
            sessions[self.cluster] = SimulatedSession(id: opened.id, cluster: cluster)
            return pursue()
        case .error(let error): redirect(error)
        default: routes[self.cluster] = nil
        }
        pursueSoon()
    }

    func ask(_ request: ClientRequest, as number: UInt64, of node: Int) {
        connection(to: node).send { buffer in
            buffer.writeFrame(request.frameType, correlation: number) { request.encodeBody(into: &$0) }
        }
    }

    // MARK: Keep-alives

    /// Sends a keep-alive for each session to the cluster's leader, four times per session lease. A session can still
    /// expire if keep-alives do not get through.
    func keepSessions() {
        guard let options = world.plan.options.sessions else { return }
        let lease = UInt64(options.leaseMilliseconds) * 1_000_000
        world.scheduler.after(lease / 4) { [self] in
            guard world.isRunning else { return }
            for cluster in sessions.keys.sorted() {
                guard let session = sessions[cluster], let route = routes[cluster],
                    let leader = route.members.first(where: { $0.uid == route.leader })
                else { continue }
                correlation += 1
                ask(.keepSessions(leader.uid, [session.id]), as: correlation, of: leader.node)
            }
            keepSessions()
        }
    }

    // MARK: Resending

    /// Returns the subset of the waiting commands that the client sends now. The other commands are sent later, when
    /// earlier commands may have been answered, so that the commands carry different values of `lowestOpenSerial`.
    func partToSend(of waiting: [Attempt]) -> [Attempt] {
        guard !waiting[0].work.isQuery, sessions[cluster] != nil, sessionRandom.chance(perMille: 500) else {
            return waiting
        }
        return Array(waiting.prefix(sessionRandom.number(1...waiting.count)))
    }

    /// Resends the unanswered commands after a delay, even if they are still in flight. The delay grows exponentially,
    /// because the clients could otherwise overload the cluster.
    func repeatSoon(_ times: Int = 0) {
        guard let options = world.plan.options.sessions else { return }
        let mine = roundNumber
        let pause = min(sessionRandom.time(options.retryNanoseconds) << UInt64(min(times, 12)), 3_000_000_000)
        world.scheduler.after(pause) { [self] in
            guard roundNumber == mine, world.isRunning else { return }
            repeatOpen()
            repeatSoon(times + 1)
        }
    }

    private func repeatOpen() {
        let open = round.filter { !$0.isOver && $0.place != nil && $0.correlation != nil }
        guard !open.isEmpty, let route = routes[cluster], !route.members.isEmpty else { return }
        let leader = route.members.first { $0.uid == route.leader }
        // Sometimes send to a random member, which may be the leader by now.
        let target =
            sessionRandom.chance(perMille: 300)
            ? sessionRandom.pick(route.members) : leader ?? sessionRandom.pick(route.members)
        world.report.copies += open.count
        send(open, to: target.uid, over: connection(to: target.node))
    }

    /// Sometimes resends a command that the client no longer waits for, as if an old packet arrived late.
    func sendAbandonedCommand() {
        guard !abandonedCommands.isEmpty, sessionRandom.chance(perMille: 250), let session = sessions[cluster],
            let route = routes[cluster],
            let leader = route.members.first(where: { $0.uid == route.leader })
        else { return }
        let abandonedCommand = sessionRandom.pick(abandonedCommands)
        guard abandonedCommand.session.id == session.id, abandonedCommand.cluster == session.cluster else { return }
        world.report.abandonedCommands += 1
        correlation += 1
        let number = correlation
        connection(to: leader.node).send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: leader.uid, into: &buffer)
                CommandBatch.append(correlation: number, into: &buffer) {
                    $0.writeImmutableBuffer(abandonedCommand.body)
                }
                CommandBatch.setCount(1, from: start, in: &buffer)
            }
        }
    }

    /// Records that the client no longer waits for a command, and saves the command so that `sendAbandonedCommand` can
    /// send a late duplicate.
    func close(_ attempt: Attempt) {
        guard let place = attempt.place, sessions[cluster]?.id == place.id else { return }
        sessions[cluster]?.close(place)
        guard attempt.copies > 0, let session = sessions[cluster] else { return }
        abandonedCommands.append(AbandonedCommand(session: place, cluster: session.cluster, body: attempt.body))
        if abandonedCommands.count > 8 { abandonedCommands.removeFirst() }
    }

    // MARK: Expiry

    /// Handles a command whose session no longer exists.
    func expired(_ attempt: Attempt) {
        world.report.expiredSessions += 1
        if attempt.place?.id == sessions[cluster]?.id { sessions[cluster] = nil }
        if attempt.copies == 0 {
            // No copy of this command that was sent earlier can still take effect, so the client may send the command
            // again in a new session.
            attempt.place = nil
        } else {
            attempt.givenUp()
            world.givenUp(attempt)
        }
    }
}

/// A command that the client no longer waits for, saved so that a late duplicate can be sent.
struct AbandonedCommand {
    var session: CommandPrefix.Session
    var cluster: ClusterID
    var body: ByteBuffer
}
