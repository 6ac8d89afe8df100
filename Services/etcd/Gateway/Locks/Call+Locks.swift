import EtcdMessages
import Flotilla
import Foundation
import NIOCore
import SwiftProtobuf

/// The calls of etcd's Lock and Election services.
extension Call {
    func lock(_ request: ClaimRequest) async throws -> LockResponse {
        let (claim, revision) = try await Claim.win(
            .with { ($0.name, $0.lease) = (request.name, request.lease) }, in: self)
        return .with { ($0.header, $0.key) = (link.header(at: revision), Data(claim.key.bytes)) }
    }

    func unlock(_ request: UnlockRequest) async throws -> EmptyResponse {
        let reply = try await process(.perform(.delete(Tree.Delete(Tree.KeyRange(key: request.key, end: Data())))))
        return .with { $0.header = link.header(at: reply.revision) }
    }

    func campaign(_ request: ClaimRequest) async throws -> CampaignResponse {
        let (claim, revision) = try await Claim.win(request, in: self)
        return .with {
            $0.header = link.header(at: revision)
            ($0.leader.name, $0.leader.key) = (request.name, Data(claim.key.bytes))
            ($0.leader.rev, $0.leader.lease) = (claim.createRevision, claim.lease)
        }
    }

    func proclaim(_ request: LeadershipRequest) async throws -> EmptyResponse {
        let reply = try await asLeader(request) { .put(Tree.Put($0.start, request.value.buffer, lifetime: nil)) }
        guard case .transaction(succeeded: true, _) = reply.outcome else { throw EtcdError.notElected }
        return .with { $0.header = link.header(at: reply.revision) }
    }

    func resign(_ request: LeadershipRequest) async throws -> EmptyResponse {
        let reply = try await asLeader(request) { .delete(Tree.Delete($0)) }
        return .with { $0.header = link.header(at: reply.revision) }
    }

    /// Applies `change` to the election leader's key, provided that the key still has the create revision that the
    /// request names.
    private func asLeader(
        _ request: LeadershipRequest, _ change: (Tree.KeyRange) -> Tree.Operation
    ) async throws -> Tree.Reply {
        guard request.hasLeader else { throw EtcdError.noLeadership }
        let key = try Tree.KeyRange(key: request.leader.key, end: Data())
        let transaction = Tree.Transaction(
            if: [.number(key, .createRevision, .equal, request.leader.rev)], then: [change(key)])
        return try await process(.perform(.transaction(transaction)))
    }

    func leader(_ request: ClaimRequest) async throws -> ByteBuffer {
        let reply = try await link.ask(ClaimQueue(name: request.name).first(at: 0)).answer
        guard let leader = try reply.outcome.asPage().items.first else { throw EtcdError.nobodyElected }
        return response(naming: leader, at: reply.revision)
    }

    private func response(naming leader: Tree.Item, at revision: Int64) -> ByteBuffer {
        var writer = AnswerWriter()
        writer.write(link.header(at: revision))
        writer.write(leader, as: 2)
        return writer.bytes
    }

    /// Streams each new leader of an election, and each value that the leader proclaims. After a compaction, continues
    /// with the current leader.
    func observe(_ stream: RequestStream, send: Method.Send) async throws {
        let name = try ClaimRequest(request: await stream.only()).name
        try memory.add(4_096 + 8 * name.count)
        let queue = ClaimQueue(name: name)
        var known: (key: Tree.Key, revision: Int64)?
        func look(at revision: Int64) async throws -> Tree.Reply {
            let reply = try await persistently { try await link.ask(queue.first(at: revision)).answer }
            let leader = try reply.outcome.asPage().items.first
            if let leader, leader.key != known?.key || leader.revision != known?.revision {
                try await send([Encoded(buffer: response(naming: leader, at: revision > 0 ? revision : reply.revision))]
                )
            }
            known = leader.map { ($0.key, $0.revision) }
            return reply
        }
        while true {
            do {
                let cursor = WatchCursor(
                    after: WatchOrigin(of: link.tree, at: try await look(at: 0)), in: [queue.range])
                while true {
                    for (key, revision) in try await cursor.next().changes.map({ ($0.key, $0.revision) }) {
                        if known == nil || key == known?.key { _ = try await look(at: revision) }
                    }
                }
            } catch  where EtcdError(error) == .compacted {}
        }
    }
}
