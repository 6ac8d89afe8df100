import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends an auxiliary command to one member and returns the reply.
    ///
    /// The member passes the command to `StateMachine.handle(_:aux:at:effects:)`. Auxiliary commands are not written to
    /// the Raft log or replicated. The client never resends a command that the member may already have executed.
    ///
    /// - Parameters:
    ///   - command: The auxiliary command.
    ///   - node: The node that hosts the member, or `nil` for the leader.
    ///   - consistent: Whether the member must first apply every command that was acknowledged before this call, as for
    ///     a consistent query.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `unsupported` if the state machine does not reply to the command.
    ///   - `unknownMember` if the cluster has no member on `node`.
    ///   - `replyGone` if the member executed the command, but the reply cannot be decoded.
    ///   - `outcomeUnknown` if no response arrived.
    ///   - `unreachable` or `noLeader` if the member cannot be reached.
    public func askAux(
        _ command: Machine.AuxCommand, on node: NodeName? = nil, consistent: Bool = false, timeout: Duration? = nil
    ) async throws -> Machine.AuxReply {
        let response = try await send(command, on: node, consistent ? .askConsistently : .ask, timeout)
        guard case .auxReply(let reply) = response else { throw response.unexpected }
        return try decodeReply(
            reply, as: Machine.AuxReply.self,
            what: "the auxiliary command was carried out, but its reply")
    }

    /// Sends an auxiliary command to one member, and returns when the member has received the command.
    ///
    /// Unlike `askAux(_:on:consistent:timeout:)`, this method does not wait for a reply from the state machine.
    ///
    /// - Parameters:
    ///   - command: The auxiliary command.
    ///   - node: The node that hosts the member, or `nil` for the leader.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `unknownMember` if the cluster has no member on `node`, or
    ///   `outcomeUnknown` if no response arrived.
    public func tellAux(
        _ command: Machine.AuxCommand, on node: NodeName? = nil, timeout: Duration? = nil
    ) async throws {
        let response = try await send(command, on: node, .tell, timeout)
        guard case .done = response else { throw response.unexpected }
    }

    private func send(
        _ command: Machine.AuxCommand, on node: NodeName?, _ call: AuxCall, _ timeout: Duration?
    ) async throws -> ClientResponse {
        let deadline = client.deadline(timeout)
        var bytes = ByteBuffer()
        command.encode(into: &bytes)
        let encoded = bytes
        guard let node else {
            return try await askLeader(deadline, once: true) { .auxCommand($0, encoded, call) }
        }
        let member = try await member(on: node, timeout: timeout)
        do throws(FlotillaError) {
            return try await client.send(.auxCommand(member.uid, encoded, call), to: member, deadline)
        } catch { throw error.treatingTimeoutAsUnknown }
    }
}
