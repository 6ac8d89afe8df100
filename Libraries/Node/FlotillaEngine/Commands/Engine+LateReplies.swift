import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Handles deferred replies, which a state machine sends some time after it has applied the command.
extension Engine {
    /// Registers a client that waits for the deferred reply to the command at `index`. Rejects the command if `server`
    /// is not the leader, because only the leader sends deferred replies.
    func waitForReply(
        to index: LogIndex, _ waiter: PendingReplies.Waiter, isOfSession: Bool, of server: HostedServer
    ) {
        guard server.core.role == .leader else {
            let reason = "the state machine deferred its reply, and \(server.creation.id) is no longer the leader"
            return reject([waiter], by: server, FlotillaError(.outcomeUnknown, reason))
        }
        var waiter = waiter
        if isOfSession {
            // Don't count the command against the connection's limit on outstanding commands, because the session
            // limits its deferred replies itself. To stop waiting for a deferred reply, a client sends another command,
            // and the connection's limit must not block that command.
            stopCounting(waiter)
            waiter.isCounted = false
        }
        server.lateReplies.append(waiter, to: index, isOfSession: isOfSession)
    }

    /// Subtracts a command from its connection's count of outstanding commands.
    private func stopCounting(_ waiter: PendingReplies.Waiter) {
        guard waiter.isCounted, let link = links[waiter.link] else { return }
        link.openCommands -= 1
        link.openCommandBytes -= waiter.bytes
    }

    /// Sends the deferred reply to the clients that are waiting for the command at `index`.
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

    /// Removes the waiting clients whose connections have closed, because the state machine may never send their
    /// deferred replies. Called once a second.
    func forgetLateReplies(of server: HostedServer) {
        if !server.lateReplies.isEmpty { server.lateReplies.forget { links[$0.link] == nil } }
    }

    /// Rejects the commands that are waiting for a deferred reply although their session has ended or their client has
    /// abandoned the reply.
    func rejectAbandonedReplies(of server: HostedServer) {
        guard !server.lateReplies.isEmpty else { return }
        let abandoned = server.lateReplies.removeAbandoned(by: server.machine.sessions)
        guard !abandoned.isEmpty else { return }
        let reason = "the command's session expired or was closed before the state machine replied"
        reject(abandoned, by: server, FlotillaError(.outcomeUnknown, reason))
    }

    /// Rejects all commands that are waiting for a deferred reply, because this member will no longer send such
    /// replies. The clients retry with the next leader.
    func rejectLateReplies(of server: HostedServer, _ error: FlotillaError) {
        reject(server.lateReplies.drain(), by: server, error)
    }
}
