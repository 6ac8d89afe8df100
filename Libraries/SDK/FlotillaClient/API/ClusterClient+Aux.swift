import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sends a command to the auxiliary part of a member's state machine (`StateMachine.handle(_:aux:at:effects:)`),
    /// and returns the reply. The command does not go into the log.
    ///
    /// - Parameters:
    ///   - node: the node of the member; `nil` for the leader.
    ///   - consistent: whether the member must first apply every command that was acknowledged before, as for a
    ///     consistent query.
    /// - Throws: `FlotillaError` with `unsupported` if the state machine does not reply, `unknownMember` if the cluster
    ///   has no member on that node, `replyGone` if the command was carried out but its reply can't be decoded,
    ///   `outcomeUnknown` if no answer came, or the reason why the member can't be reached. The request is not sent again
    ///   after it may have been carried out.
    public func askAux(
        _ command: Machine.AuxCommand, on node: NodeName? = nil, consistent: Bool = false, timeout: Duration? = nil
    ) async throws -> Machine.AuxReply {
        let response = try await send(command, on: node, consistent ? .askConsistently : .ask, timeout)
        guard case .auxReply(let reply) = response else { throw response.unexpected }
        return try decodeReply(
            reply, as: Machine.AuxReply.self,
            what: "the auxiliary command was carried out, but its reply")
    }

    /// Sends a command to the auxiliary part of a member's state machine, and returns once the member has received it.
    /// Otherwise as `askAux`.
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
            return try await client.send(.auxCommand(member.uid, encoded, call), to: member.address, deadline)
        } catch { throw error.treatingTimeoutAsUnknown }
    }
}
