import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Replies that a machine sends later than it applies the command.
extension Kernel {
    /// Has a client wait until the machine replies. Only a leader's machine does.
    func waitForReply(
        to index: LogIndex, _ waiter: PendingReplies.Waiter, isOfSession: Bool, of server: HostedServer
    ) {
        guard server.core.role == .leader else {
            let reason = "the state machine deferred its reply, and \(server.creation.id) is no longer the leader"
            return reject([waiter], by: server, FlotillaError(.outcomeUnknown, reason))
        }
        var waiter = waiter
        if isOfSession {
            // A session limits its waiting commands itself. A client that has given up says so only with its next
            // command, which must find room on the connection.
            stopCounting(waiter)
            waiter.isCounted = false
        }
        server.lateReplies.append(waiter, to: index, isOfSession: isOfSession)
    }

    /// Stops counting a command as open on its connection.
    private func stopCounting(_ waiter: PendingReplies.Waiter) {
        guard waiter.isCounted, let link = links[waiter.link] else { return }
        link.openCommands -= 1
        link.openCommandBytes -= waiter.bytes
    }

    /// Sends the reply to a command whose reply was withheld.
    func replyLate(to index: LogIndex, _ reply: ByteBuffer, of server: HostedServer) {
        for waiter in server.lateReplies.remove(index) {
            guard let link = links[waiter.link] else { continue }
            stopCounting(waiter)
            guard reply.readableBytes <= Limits.commandBytesMax else {
                reject([waiter.correlation], server: server.uid, replyTooLong(reply.readableBytes), on: link)
                continue
            }
            link.writeResults(.results, server: server.uid, term: server.core.term) { buffer in
                buffer.writeMultipleIntegers(
                    waiter.correlation, index.rawValue, UInt32(reply.readableBytes), endianness: .little)
                buffer.writeImmutableBuffer(reply)
                return 1
            }
            markDirty(link)
        }
    }

    /// Forgets clients whose connections are closed. The machine may never reply to them. Called once a second.
    func forgetLateReplies(of server: HostedServer) {
        if !server.lateReplies.isEmpty { server.lateReplies.forget { links[$0.link] == nil } }
    }

    /// Rejects commands whose clients have given up, so that they don't count as open on their connections.
    func rejectAbandonedReplies(of server: HostedServer) {
        guard !server.lateReplies.isEmpty else { return }
        let abandoned = server.lateReplies.removeAbandoned(by: server.machine.sessions)
        guard !abandoned.isEmpty else { return }
        let reason = "the command's session expired or was closed before the state machine replied"
        reject(abandoned, by: server, FlotillaError(.outcomeUnknown, reason))
    }

    /// Rejects all commands that wait for a late reply. None will come here any more: the clients ask the next leader.
    func rejectLateReplies(of server: HostedServer, _ error: FlotillaError) {
        reject(server.lateReplies.drain(), by: server, error)
    }
}
