import DequeModule
import FlotillaWire
import NIOCore

/// Resends operations that are known not to have been applied, and operations that are safe to repeat: queries, and
/// commands of a session, which the cluster deduplicates.
extension ClientCore {
    /// Queues operations for resending, in the given order and ahead of operations that were never sent.
    func resend(_ numbers: [Int]) {
        for number in numbers {
            let (cluster, lane) = route(table[number].route)
            let hasLeft = table[number].serial > 0 && table[number].session != cluster.session.current?.number
            if hasLeft, !moveToNextSession(number) { continue }
            table[number].generation &+= 1
            table[number].state = .queued
            table[number].endHold()
            counters.retries += 1
            let kind = table[number].kind
            let frame = retryFrame(
                cluster, lane: lane, kind: kind, isSealed: kind.isQuery || table[number].isSealed,
                length: table[number].length)
            table[number].offset = frame.copyItem(of: table[number], number: number)
            table[number].frame = frame
            markForFlush(cluster)
            rejectIfMismatched(number, cluster)
        }
    }

    /// Resends queries and session commands whose responses will never arrive, and marks the commands as possibly
    /// applied. Commands keep their original order.
    func resendUncertain(_ numbers: [Int]) {
        for number in numbers where !table[number].kind.isQuery { table[number].isUncertain = true }
        resend(numbers.sorted { table[$0].serial < table[$1].serial })
    }

    /// Returns the queued frame into which an operation is copied for a retry.
    ///
    /// A *sealed* command already has its session serial number. Frames of sealed commands are sent first and never
    /// wait for the session's window of serial numbers, because only their replies can advance that window.
    private func retryFrame(
        _ cluster: ClusterRoute, lane: Int, kind: OperationKind, isSealed: Bool, length: Int
    ) -> OutFrame {
        let repeated = cluster.lanes[lane][kind.rawValue].retried
        if let last = repeated.last(where: { ($0.unsealedCount == 0) == isSealed }), last.hasCapacity(for: length) {
            return last
        }
        let frame = OutFrame(kind: kind)
        let place = isSealed ? repeated.firstIndex { $0.unsealedCount > 0 } : nil
        cluster.lanes[lane][kind.rawValue].retried.insert(frame, at: place ?? repeated.endIndex)
        return frame
    }

    /// Returns the slot numbers of the operations that were sent over a connection and are waiting for a response.
    func sent(over connection: NodeConnection) -> [Int] {
        table.open { if case .sent(connection.number) = $0.state { true } else { false } }
    }

    /// Fails the pending requests to open or keep a session that were sent to a former leader, so that they are retried
    /// with the new leader without waiting for a timeout.
    func abandonSessionRequests(to former: Target) {
        guard let connection = link(to: former).connection else { return }
        let error = FlotillaError(.notLeader, "another member is now the leader")
        let numbers = connection.requests.compactMap { number, pending -> UInt64? in
            guard case .plain(let request) = pending.request else { return nil }
            return switch request {
            case .keepSessions(former.uid, _), .openSession(former.uid, _, _),
                .openSessionWithLease(former.uid, _, _, _):
                number
            default: nil
            }
        }
        for number in numbers.sorted() { connection.requests.removeValue(forKey: number)?.complete(.failure(error)) }
    }

    /// Handles the operations that were sent over a lost connection: sends them again if that is safe, and fails the
    /// others.
    func retryOrFailOperations(of connection: NodeConnection, _ error: FlotillaError) {
        let lost = sent(over: connection)
        extendHolds(to: lost)
        resendUncertain(lost.filter { table[$0].isSafeToResend })
        for number in lost where table[number].isSent {
            let error = table[number].isSlow ? slowQueryError(error.code, error.message, at: nil) : error
            finish(number, abandonedBecause: error, what: "\(error.message) after it was sent")
        }
    }

    /// Resends to the current leader the operations that are still pending at another member, because that member may
    /// be partitioned or hung.
    func resendToLeader(of cluster: ClusterRoute) {
        guard let leader = cluster.leader else { return }
        let connections = Set(
            links.filter { $0.leads(to: leader) }.compactMap { $0.connection?.number })
        let stray = table.open(ofRoutes: cluster.routeNumbers) { slot in
            guard case .sent(let connection) = slot.state, !connections.contains(connection) else { return false }
            return slot.kind.isForLeader && slot.isSafeToResend
        }
        resendUncertain(excludingHeld(stray))
    }

    /// Called when the leader has not responded for `suspicionTimeout`. Asks the nodes for the current leader if an
    /// operation or keep-alive is pending.
    func suspectSilentLeader(of cluster: ClusterRoute, _ now: NIODeadline) {
        let isWaiting =
            cluster.session.isSendingKeepAlive
            || !table.open(ofRoutes: cluster.routeNumbers) { $0.isSent && $0.kind.isForLeader }.isEmpty
        cluster.silentSince = isWaiting ? now : nil
        if isWaiting { suspectLeader(of: cluster) }
    }
}
