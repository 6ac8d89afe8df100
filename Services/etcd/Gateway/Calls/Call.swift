import EtcdMessages
import Flotilla
import FlotillaAccess
import SwiftProtobuf

/// The context of a running etcd call: the client, the request metadata, the store and the memory reservation. The
/// client has already been checked for the permission that the method requires.
struct Call: Sendable {
    let caller: EtcdClient
    let head: CallHead
    let link: StoreLink
    let memory: Reservation

    var limits: RequestLimits { caller.tenant.settings.limits }

    /// Checks the client's write permission, sends a command to the store, and returns the reply.
    ///
    /// - Throws: `Tree.Refusal` if the tree rejects the command, in addition to permission and transport errors.
    func process(_ command: Tree.Command) async throws -> Tree.Reply {
        try caller.require(.write)
        return try await link.process(command)
    }

    /// Returns the plan for a call that consists of a single command, whose reply `finish` encodes. The client needs
    /// write permission.
    func plan(_ command: Tree.Command, then finish: @escaping CallPlan.Finish) throws -> CallPlan {
        guard !command.mayScan else { return .task { try finish(self, await process(command)) } }
        try caller.require(.write)
        return .request(StoreRequest(command, to: link), then: finish)
    }

    func compact(_ request: CompactionRequest) async throws -> EmptyResponse {
        let reply = try await process(.compact(request.revision))
        return .with { $0.header = link.header(at: reply.revision) }
    }
}
