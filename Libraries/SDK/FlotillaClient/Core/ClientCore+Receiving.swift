import FlotillaWire
import NIOCore

extension ClientCore: NodeConnectionDelegate {
    func connection(
        _ connection: NodeConnection, received header: FrameHeader, body: ByteBuffer
    ) throws(WireError) {
        guard let type = FrameType(rawValue: header.type) else {
            if header.type == SlowQueryNotice.frameType { return receive(try SlowQueryNotice(body), over: connection) }
            counters.unknownFrames += 1
            return
        }
        switch type {
        case .results, .answers: try receiveResults(body, over: connection)
        case .rejections: receive(try Rejections(body), over: connection)
        case .sessionEvents: receive(try SessionEvents(body))
        default:
            guard let response = try ClientResponse.decode(type, body: body) else {
                counters.unknownFrames += 1
                return
            }
            receive(response, correlation: header.correlation, over: connection)
        }
    }

    func connectionReadComplete(_ connection: NodeConnection) { endTurn() }

    func connectionBecameWritable(_ connection: NodeConnection) {
        flush(clusters)
    }

    private func receiveResults(_ body: ByteBuffer, over connection: NodeConnection) throws(WireError) {
        let (server, term, count) = try ResultBatch.head(of: body)
        let connection = connection.number
        var answered = 0
        var answeredBytes = 0
        var isHolding = false
        defer {
            if isHolding { wakeUps.release(for: self) }
            counters.answered += UInt64(answered)
            releaseAtEndOfTurn(answered, bytes: answeredBytes)
        }
        // Cache the route and the pipeline across iterations, because consecutive results usually share them.
        var route = -1
        var cluster: ClusterRoute?
        var isLeaderNoted = false
        var pipeline = 0
        var record: PipelineRecord?
        try ResultBatch.visit(body, count) { correlation, index, reply in
            guard let operation = table.answer(correlation, over: connection) else {
                counters.strayAnswers += 1
                return
            }
            answered += 1
            answeredBytes += operation.length
            if operation.route != route {
                route = operation.route
                cluster = noteAnswer(fromRoute: route)
                cluster?.answeredIndex = index
                isLeaderNoted = false
            }
            if !isLeaderNoted, operation.kind.isForLeader, let cluster {
                let now = NIODeadline.now()
                cluster.leaderHasAnswered(at: now)
                learnNewMembers(of: cluster, at: now)
                isLeaderNoted = true
            }
            if operation.serial > 0 { cluster?.session.close(operation.serial, of: operation.session) }
            if let caller = operation.caller {
                if !isHolding, count >= WakeUpHolder.resultsMin, case .task = caller {
                    isHolding = true
                    wakeUps.hold(for: Int(count), orAfterTimeout: drain)
                }
                // `visit` has checked that the reply lies within the body.
                let bytes = body.getSlice(at: reply.lowerBound, length: reply.count) ?? ByteBuffer()
                caller.resume(
                    .success(
                        RawResult(
                            reply: bytes, index: index, term: term, server: server, leader: cluster?.name(of: server))))
                return
            }
            if operation.pipeline != pipeline {
                pipeline = operation.pipeline
                record = begin(body, for: pipeline)
            }
            record?.collect(operation, at: index, reply)
        }
    }

    /// Resets the rejection count and the backoff of a route's cluster after a successful result, and returns the
    /// cluster.
    private func noteAnswer(fromRoute number: Int) -> ClusterRoute {
        let (cluster, _) = route(number)
        cluster.refusals = 0
        cluster.refusalBackOff.reset()
        return cluster
    }

    private func receive(_ rejections: Rejections, over connection: NodeConnection) {
        var again: [Int] = []
        for correlation in rejections.correlations {
            guard let number = table.find(correlation, connection: connection.number) else {
                counters.strayAnswers += 1
                continue
            }
            if rejections.error.code == .busy { counters.busyRejections += 1 }
            if shouldResend(number, after: rejections.error) {
                table[number].refusal = rejections.error
                // Invalidate the correlation number now, so that a duplicate in the same frame does not resend the
                // operation twice.
                table[number].generation &+= 1
                again.append(number)
            } else if rejections.error.code == .replyGone {
                finish(number, rejections.error)
            } else {
                finish(number, refusedBecause: rejections.error)
            }
        }
        guard !again.isEmpty else { return }
        // A `rejections` frame comes from one member, so it concerns a single cluster unless the node is faulty.
        let refused = Set(again.map { table[$0].route }).sorted().map { route($0).0 }
        let locals = again.contains { table[$0].kind == .localQuery }
        resend(again)
        for cluster in refused { react(to: rejections, of: cluster, local: locals) }
    }

    /// Returns whether a rejected operation should be resent. Also drops the session if the session has expired.
    private func shouldResend(_ number: Int, after error: FlotillaError) -> Bool {
        switch error.code {
        case .outcomeUnknown:
            guard table[number].isSafeToResend else { return false }
            if !table[number].kind.isQuery { table[number].isUncertain = true }
            return true
        case .sessionExpired:
            let (cluster, _) = route(table[number].route)
            if table[number].session == cluster.session.current?.number { dropSession(of: cluster) }
            return true
        default: return error.isCertainlyNotApplied
        }
    }

    private func react(to rejections: Rejections, of cluster: ClusterRoute, local: Bool) {
        if local, cluster.local?.uid == rejections.server { cluster.local = nil }
        if !local { cluster.silentSince = .now() }
        switch rejections.error.code {
        case .sessionExpired: break
        case .busy, .overwritten, .transferring:
            if rejections.error.code != .busy { cluster.deposed(rejections.server, hint: rejections.error.leader) }
            if cluster.pausedUntil == nil { pause(cluster) }
        default:
            cluster.deposed(rejections.server, hint: rejections.error.leader)
            cluster.refusals += 1
            if cluster.refusals > 2, cluster.pausedUntil == nil { pause(cluster) }
        }
        resendToLeader(of: cluster)
        flush(cluster)
    }
}

extension Rejections {
    fileprivate init(_ body: ByteBuffer) throws(WireError) {
        var reader = WireReader(body)
        try self.init(from: &reader)
    }
}

extension SessionEvents {
    fileprivate init(_ body: ByteBuffer) throws(WireError) {
        var reader = WireReader(body)
        try self.init(from: &reader)
    }
}
