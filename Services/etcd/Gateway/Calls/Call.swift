import EtcdMessages
import Flotilla
import FlotillaAccess
import SwiftProtobuf

/// What a running call works with. Its client has the right that the method needs.
struct Call: Sendable {
    let caller: EtcdClient
    let head: CallHead
    let link: StoreLink
    let memory: Reservation

    var limits: RequestLimits { caller.tenant.settings.limits }

    /// Sends a command, if the client may write.
    ///
    /// - Throws: also the tree's refusal.
    func process(_ command: Tree.Command) async throws -> Tree.Reply {
        try caller.require(.write)
        return try await link.process(command)
    }

    /// Plans a call that is one command, if the client may write.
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
