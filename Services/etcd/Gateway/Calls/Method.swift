import EtcdMessages
import FlotillaAccess
import NIOCore
import SwiftProtobuf

/// One RPC method of etcd's API. Handlers receive and return protobuf, and the JSON transport converts to and from that
/// format.
final class Method: Sendable {
    /// Sends responses of a streaming call, and returns when the connection has accepted them.
    typealias Send = @Sendable ([Encoded]) async throws -> Void

    enum Handler {
        case unary(@Sendable (Call, Encoded) throws -> CallPlan)
        case stream(@Sendable (Call, RequestStream, @escaping Send) async throws -> Void)
    }

    /// The method's name, such as `KV/Range`. The name includes the protobuf package, unless the package is
    /// `etcdserverpb`.
    let name: String
    let request: any Message.Type
    let response: any Message.Type
    let handler: Handler
    /// The permission that a client needs to start the call. Sending a command additionally requires `write`.
    let right: Right
    /// Whether the call can wait indefinitely, as streams and lock acquisitions do.
    let mayWait: Bool
    /// The method's URL paths in the JSON API, relative to `/v3/`.
    private let paths: [String]

    private init(
        _ name: String, _ paths: [String], _ request: any Message.Type, _ response: any Message.Type,
        needs right: Right = .read, mayWait: Bool = false, _ handler: Handler
    ) {
        (self.name, self.paths, self.request, self.response, self.handler) = (name, paths, request, response, handler)
        self.right = right
        self.mayWait = if case .stream = handler { true } else { mayWait }
    }

    private static func unary<Request: Message, Response: Message>(
        _ name: String, _ paths: String..., needs right: Right = .read, mayWait: Bool = false,
        body: @escaping @Sendable (Call, Request) async throws -> Response
    ) -> Method {
        Method(
            name, paths, Request.self, Response.self, needs: right, mayWait: mayWait,
            .unary { call, request in
                .task { ByteBuffer(bytes: try await body(call, Request(request: request)).encoded()) }
            })
    }

    var isStream: Bool { if case .stream = handler { true } else { false } }

    /// Whether the call may continue indefinitely after the client has sent its last request.
    var waitsForEvents: Bool { mayWait && response != LeaseResponse.self && response != SnapshotResponse.self }

    private static let all: [Method] = [
        Method(
            "KV/Range", ["kv/range"], RangeRequest.self, RangeResponse.self,
            .unary { try $0.range(RangeRequest(request: $1)) }),
        Method("KV/Put", ["kv/put"], PutRequest.self, PutResponse.self, .unary { try $0.put(PutRequest(request: $1)) }),
        Method(
            "KV/DeleteRange", ["kv/deleterange"], DeleteRangeRequest.self, DeleteRangeResponse.self,
            .unary { try $0.delete(DeleteRangeRequest(request: $1)) }),
        Method(
            "KV/Txn", ["kv/txn"], TxnRequest.self, TxnResponse.self,
            .unary { try $0.transact(TxnRequest(bounded: $1)) }),
        unary("KV/Compact", "kv/compaction") { try await $0.compact($1) },
        Method(
            "Watch/Watch", ["watch"], WatchRequest.self, WatchResponse.self,
            .stream { try await WatchStream(of: $0, requests: $1, send: $2).run() }),
        unary("Lease/LeaseGrant", "lease/grant") { try await $0.grant($1) },
        unary("Lease/LeaseRevoke", "lease/revoke", "kv/lease/revoke") { try await $0.revoke($1) },
        Method(
            "Lease/LeaseKeepAlive", ["lease/keepalive"], LeaseID.self, LeaseResponse.self,
            .stream { try await $0.keepAlive($1, send: $2) }),
        unary("Lease/LeaseTimeToLive", "lease/timetolive", "kv/lease/timetolive") { try await $0.timeToLive($1) },
        unary("Lease/LeaseLeases", "lease/leases", "kv/lease/leases") { try await $0.leases($1) },
        unary("Cluster/MemberList", "cluster/member/list") { try await $0.members($1) },
        unary("Maintenance/Status", "maintenance/status") { try await $0.status($1) },
        unary("Maintenance/Alarm", "maintenance/alarm") { try await $0.alarms($1) },
        unary("Maintenance/Defragment", "maintenance/defragment") { (_, _: EmptyRequest) in EmptyResponse() },
        Method(
            "Maintenance/Snapshot", ["maintenance/snapshot"], EmptyRequest.self, SnapshotResponse.self,
            .stream { try await $0.snapshot($1, send: $2) }),
        unary("Auth/Authenticate", "auth/authenticate", needs: .observe) { try $0.authenticate($1) },
        unary("Auth/AuthStatus", "auth/status", needs: .observe) { $0.authenticationStatus($1) },
        unary("v3lockpb.Lock/Lock", "lock/lock", needs: .write, mayWait: true) { try await $0.lock($1) },
        unary("v3lockpb.Lock/Unlock", "lock/unlock") { try await $0.unlock($1) },
        unary("v3electionpb.Election/Campaign", "election/campaign", needs: .write, mayWait: true) {
            try await $0.campaign($1)
        },
        unary("v3electionpb.Election/Proclaim", "election/proclaim") { try await $0.proclaim($1) },
        unary("v3electionpb.Election/Resign", "election/resign") { try await $0.resign($1) },
        Method(
            "v3electionpb.Election/Leader", ["election/leader"], ClaimRequest.self, LeaderResponse.self,
            .unary { call, request in .task { try await call.leader(ClaimRequest(request: request)) } }),
        Method(
            "v3electionpb.Election/Observe", ["election/observe"], ClaimRequest.self, LeaderResponse.self,
            .stream { try await $0.observe($1, send: $2) }),
        unary("grpc.health.v1.Health/Check", needs: .observe) { try await $0.checkHealth($1) },
        Method(
            "grpc.health.v1.Health/Watch", [], HealthRequest.self, HealthResponse.self, needs: .observe,
            .stream { try await $0.watchHealth($1, send: $2) }),
    ]

    private static let byName = Dictionary(
        uniqueKeysWithValues: all.map { ($0.name.contains(".") ? "/\($0.name)" : "/etcdserverpb.\($0.name)", $0) })

    /// The advice that the error message gives for each group of unsupported etcd methods, by gRPC and JSON path
    /// prefix.
    private static let replacements: [(grpc: String, json: String, advice: String)] = [
        (
            "/etcdserverpb.Auth/", "auth/",
            "there are no users; use client certificates (see 'flotilla certs') and an access file"
        ),
        ("/etcdserverpb.Cluster/", "cluster/member/", "change members with 'flotilla member'"),
        (
            "/etcdserverpb.Maintenance/Hash", "maintenance/hash",
            "members compare their states automatically; see 'flotilla overview'"
        ),
        ("/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer", "use 'flotilla transfer-leadership'"),
        ("/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade", "see 'flotilla upgrade'"),
    ]

    static func at(grpcPath path: String) throws -> Method {
        if let method = byName[path] { return method }
        throw missing(path, replacements.first { path.hasPrefix($0.grpc) }?.advice ?? "unknown method")
    }

    /// Returns the method for a path of the JSON API, and throws for an etcd method that the gateway does not support.
    ///
    /// - Returns: `nil` if the path does not exist in etcd either.
    static func at(jsonPath path: String) throws -> Method? {
        guard let prefix = ["/v3/", "/v3beta/", "/v3alpha/"].first(where: path.hasPrefix) else { return nil }
        let rest = String(path.dropFirst(prefix.count))
        if let method = all.first(where: { $0.paths.contains(rest) }) { return method }
        if let replacement = replacements.first(where: { rest.hasPrefix($0.json) }) {
            throw missing(path, replacement.advice)
        }
        return nil
    }

    private static func missing(_ path: String, _ advice: String) -> EtcdError {
        EtcdError(.unimplemented, "flotilla-etcd does not serve \(path.prefix(100)): \(advice)")
    }
}
