import EtcdMessages
import Flotilla
import Foundation
import SwiftProtobuf

/// The calls of etcd's Lease service.
extension Call {
    func grant(_ request: LeaseGrantRequest) async throws -> LeaseResponse {
        guard request.ttl <= Tree.Limits.leaseSeconds else { throw EtcdError.leaseTooLong }
        while true {
            let id = request.id == 0 ? Int64.random(in: 1 ... .max) : request.id
            do {
                return try responses(for: [id], in: await process(.grant(Tree.Lease(id: id), seconds: request.ttl)))[0]
            } catch let refusal as Tree.Refusal where refusal.reason == .leaseExists && request.id == 0 {}
        }
    }

    func revoke(_ request: LeaseID) async throws -> EmptyResponse {
        let reply = try await process(.revoke(Tree.Lease(id: request.id)))
        return .with { $0.header = link.header(at: reply.revision) }
    }

    /// Serves a `LeaseKeepAlive` stream. Renewal requests that arrive together are batched into one tree command.
    func keepAlive(_ stream: RequestStream, send: Method.Send) async throws {
        while await stream.signal.wait() {
            let (requests, isLast) = stream.popBatch()
            let ids = try requests.map { try LeaseID(request: $0).id }
            if !ids.isEmpty {
                let reply = try await process(.keepAlive(ids.map(Tree.Lease.init(id:))))
                try await send(responses(for: ids, in: reply).map { try $0.encoded() })
            }
            if isLast { return }
        }
        throw CancellationError()
    }

    /// Builds one response for each lease ID. `reply` lists only the leases that exist, in the order of `ids`, and a
    /// missing lease gets a TTL of 0.
    private func responses(for ids: [Int64], in reply: Tree.Reply) throws -> [LeaseResponse] {
        var (states, header) = (try reply.leases()[...], link.header(at: reply.revision))
        return ids.map { id in
            .with {
                ($0.header, $0.id, $0.ttl) = (
                    header, id, states.first?.lease.id == id ? states.removeFirst().seconds : 0
                )
            }
        }
    }

    func timeToLive(_ request: LeaseTimeToLiveRequest) async throws -> LeaseTimeToLiveResponse {
        let lease = Tree.Lease(id: request.id)
        let reply = try await link.ask(.leases(from: lease, limit: 1)).answer
        var response = LeaseTimeToLiveResponse()
        (response.header, response.id, response.ttl) = (link.header(at: reply.revision), lease.id, -1)
        guard let state = try reply.leases().first, state.lease == lease else { return response }
        do {
            if request.keys { response.keys = try await keys(of: lease) }
            (response.ttl, response.grantedTtl) = (state.secondsLeft, state.seconds)
        } catch let refusal as Tree.Refusal where refusal.reason == .leaseNotFound {}
        return response
    }

    private func keys(of lease: Tree.Lease) async throws -> [Data] {
        var (keys, next): ([Data], Tree.Key?) = ([], Tree.Key([]))
        while let start = next {
            let page = try await link.ask(.keys(of: lease, from: start)).answer.outcome.asPage()
            try memory.add(page.items.reduce(0) { $0 + $1.byteCount })
            keys += page.items.map { Data($0.key.bytes) }
            next = page.next
        }
        return keys
    }

    func leases(_: EmptyRequest) async throws -> LeaseListResponse {
        var response = LeaseListResponse()
        try await visitLeases(asking: { try await link.ask($0).answer }) { states, revision in
            try memory.add(states.count * MemoryLayout<LeaseID>.stride)
            response.header = link.header(at: revision)
            response.leases += states.map { state in .with { $0.id = state.lease.id } }
        }
        return response
    }

    /// Passes all leases to `body` in batches, each with the revision at which the batch was read.
    func visitLeases(
        asking ask: (Tree.Query) async throws -> Tree.Reply, _ body: ([Tree.LeaseState], Int64) async throws -> Void
    ) async throws {
        var first = Int64.min
        while true {
            let reply = try await ask(.leases(from: Tree.Lease(id: first), limit: Tree.Limits.readRecords))
            let states = try reply.leases()
            try await body(states, reply.revision)
            guard states.count == Tree.Limits.readRecords, let last = states.last?.lease.id, last < .max else { return }
            first = last + 1
        }
    }
}

extension Tree.Reply {
    fileprivate func leases() throws -> [Tree.LeaseState] {
        guard case .leases(let states) = outcome else { throw Tree.Outcome.unexpected }
        return states
    }
}
