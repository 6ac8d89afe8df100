import EtcdMessages
import Flotilla
import FlotillaAccess
import NIOCore
import SwiftProtobuf

/// The etcd versions that the gateway reports to clients.
enum EtcdVersion {
    static let server = "3.6.6"
    static let cluster = "3.6.0"
}

/// The calls with which tools query members, status, alarms, authentication and health.
extension Call {
    func members(_: EmptyRequest) async throws -> MemberListResponse {
        let port = caller.tenant.port
        // Ignore a failed status query unless the member list is built from the gateways' announcements in the store.
        // If the list comes from the settings, the status would add only the peer URLs.
        let status =
            port.members == .announced
            ? try await link.ask(.status, mayBeStale: true).answer.status() : await caller.tenant.recentStatus()?.status
        let dialled = ClientURL(scheme: port.url.scheme, authority: head.authority)
        var response = MemberListResponse()
        response.header = link.header(at: 0)
        response.members = link.members.gateways(announced: status?.gateways ?? [], dialled: dialled).map { gateway in
            .with {
                ($0.id, $0.name) = (gateway.memberID, gateway.name)
                ($0.clientUrls, $0.peerUrls) = ([gateway.clientURL], gateway.peerUrls)
            }
        }
        return response
    }

    func status(_: EmptyRequest) async throws -> StatusResponse {
        // If the leader does not respond within 2 seconds, ask any member. The leader's error can be
        // ignored, because a permanent error also makes the query to any member throw.
        let current = try? await link.ask(.status, timeout: .seconds(2))
        let result = if let current { current } else { try await link.ask(.status, mayBeStale: true) }
        let hasLeader = current != nil ? true : await caller.tenant.hasLeader()
        let revision = try result.answer.revision
        let status = try result.answer.status()
        let home = ((hasLeader ? await link.findLeader() : nil) ?? result.source.leader)?.node.description
        let leader = link.members.gateways(announced: status.gateways).first { $0.home == home }
        return .with {
            ($0.header, $0.leader) = (link.header(at: revision), leader?.memberID ?? link.memberID)
            ($0.version, $0.storageVersion, $0.downgradeInfo) = (
                EtcdVersion.server, EtcdVersion.cluster, EmptyRequest()
            )
            // Report at least 1 byte, because etcdctl divides by the database size.
            $0.dbSize = Int64(max(1, status.byteCount))
            ($0.dbSizeInUse, $0.dbSizeQuota) = ($0.dbSize, Int64(status.limits.maxBytes))
            ($0.raftIndex, $0.raftAppliedIndex) = (result.source.index.rawValue, result.source.index.rawValue)
            $0.raftTerm = result.source.term.rawValue
            if !hasLeader { ($0.leader, $0.errors) = (0, [EtcdError.noLeader.message]) }
            if link.alarm.isOn(treeIsFull: status.isFull) { $0.errors += ["memberID:\(link.memberID) alarm:NOSPACE "] }
        }
    }

    // MARK: Alarms

    func alarms(_ request: AlarmRequest) async throws -> AlarmResponse {
        switch request.action {
        case .get: break
        case .deactivate: try caller.require(.write)
        case .activate:
            throw EtcdError(
                .unimplemented, "action: alarms can't be set. NOSPACE is active while the store is out of space")
        case .UNRECOGNIZED(let number): throw EtcdError.unknown(number, for: "action")
        }
        let reply = try await link.ask(.status).answer
        var response = AlarmResponse()
        response.header = link.header(at: reply.revision)
        guard link.alarm.isOn(treeIsFull: try reply.status().isFull), request.alarm != .corrupt else { return response }
        if request.action == .deactivate { try await disarm() }
        response.alarms = [.with { ($0.memberID, $0.alarm) = (link.memberID, .nospace) }]
        return response
    }

    /// Waits until the tree is no longer full, and clears the NOSPACE alarm. The wait is needed because a compaction
    /// frees memory gradually. It is limited to four seconds, because etcdctl times out after five.
    private func disarm() async throws {
        let deadline = ContinuousClock.now + .seconds(4)
        while try await link.ask(.status).answer.status().isFull {
            guard .now < deadline else {
                throw EtcdError(
                    .failedPrecondition,
                    """
                    the store is still full: delete keys and compact, or increase its size limit with 'flotilla \
                    limits'. NOSPACE then clears automatically
                    """
                )
            }
            // Poll, because the tree sends no event when it is no longer full.
            try await Task.sleep(for: .milliseconds(100))
        }
        link.alarm.disarm()
    }

    // MARK: Authentication

    /// Returns a dummy token to a client that has a certificate. The gateway never checks tokens, so the token grants
    /// no permissions.
    func authenticate(_: EmptyRequest) throws -> AuthenticateResponse {
        guard caller.tenant.settings.clients.verifiesClients else { throw EtcdError.noAuthentication }
        return .with { ($0.header, $0.token) = (link.header(at: link.revision), "admittedByCertificate.1") }
    }

    /// Reports that etcd's authentication with users and roles is disabled.
    func authenticationStatus(_: EmptyRequest) -> EmptyResponse { .with { $0.header = link.header(at: link.revision) } }

    // MARK: gRPC's health service

    func checkHealth(_ request: HealthRequest) async throws -> HealthResponse {
        guard request.service.isEmpty else { throw EtcdError(.notFound, "unknown service") }
        return await health(request)
    }

    func watchHealth(_ stream: RequestStream, send: Method.Send) async throws {
        let request = try HealthRequest(request: await stream.only())
        var last: HealthResponse?
        while true {
            let response = await health(request)
            try Task.checkCancellation()
            if exchange(&last, with: response) != response { try await send([response.encoded()]) }
            // Poll, because only a query can detect that the nodes have stopped responding. At this interval, a
            // thousand health streams cause 200 queries per second.
            try await Task.sleep(for: .seconds(5))
        }
    }

    private func health(_ request: HealthRequest) async -> HealthResponse {
        guard request.service.isEmpty else { return .with { $0.status = .serviceUnknown } }
        let isServing = await caller.tenant.recentStatus() != nil
        return .with { $0.status = isServing ? .serving : .notServing }
    }
}

extension Tree.Reply {
    func status() throws -> Tree.Status {
        guard case .status(let status) = outcome else { throw Tree.Outcome.unexpected }
        return status
    }
}
