import FlotillaAccess
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Enforces the permissions that the access file grants to certificates.
///
/// Client connections without a certificate, and clients that have all permissions, get the role `client`, for which
/// frames are not checked. All other clients get the role `limitedClient`, for which every frame is checked.
extension Engine {
    /// Replaces the access rules, and applies the new rules to the connections that are already open.
    ///
    /// - Parameter rules: the new rules, or `nil` to grant all permissions to every certificate.
    package func setAccess(_ rules: AccessRules?) {
        access = rules
        for link in links.all where !link.isUnidentified {
            grant(link)
            guard let refusal = refusalOfSpeaker(of: link) else {
                if link.isFromClient { link.role = clientRole(of: link) }
                continue
            }
            switch link.role {
            case .client, .limitedClient: refuseConnection(link, refusal, sendsError: true)
            case .peer(let peer) where peer.link === link: drop(link, of: peer, reason: refusal.message)
            case .peer(let peer):
                peer.standby.removeAll { $0 === link }
                close(link)
            case .unidentified, .refused: break
            }
        }
        if access?.isEnforced == true { silenceSessions() }
    }

    /// Stops members from sending messages to the sessions of clients that have lost write permission for the cluster.
    private func silenceSessions() {
        for server in servers {
            for (session, id) in server.sessions.links where refusalToWrite(to: server, over: id) != nil {
                server.sessions.links[session] = nil
                // Record that the session misses messages, so that its client is told about the missed messages if the
                // client regains write permission.
                server.sessions.missed.insert(session)
            }
            // Also drop the forbidden clients' keep-alives that are waiting until the entry that opens their session is
            // applied. These keep-alives were permitted when they arrived, and would later route the session's messages
            // to those clients.
            for (session, early) in server.sessions.earlyKeepAlives
            where refusalToWrite(to: server, over: early.link) != nil {
                server.sessions.earlyKeepAlives[session] = nil
                server.sessions.missed.insert(session)
            }
            for (ticket, entry) in server.sessions.waiters.drain() {
                if let reason = refusalToWrite(to: server, over: ticket.link) {
                    respond(.error(FlotillaError(.forbidden, reason)), to: ticket)
                } else {
                    server.sessions.waiters.add(ticket, for: entry)
                }
            }
        }
    }

    private func refusalToWrite(to server: HostedServer, over id: LinkID) -> String? {
        links[id]?.grants?.refusal(of: .write, to: server.creation.clusterName)
    }

    /// Returns the error with which to reject a connection whose hello declares `role`, or `nil` if the connection's
    /// certificate permits that role. Also looks up the connection's permissions.
    package func refusalOfSpeaker(of link: Link, saying role: Hello.Role) -> FlotillaError? {
        guard case .certified(let name) = link.speaker else { return nil }
        if let reason = name.refusal(of: role) { return FlotillaError(.refused, reason) }
        grant(link)
        return refusalOfSpeaker(of: link)
    }

    /// Returns the error with which to reject a connection whose certificate has no permissions at all, or `nil` if the
    /// connection may stay open.
    private func refusalOfSpeaker(of link: Link) -> FlotillaError? {
        guard let grants = link.grants, grants.isEmpty else { return nil }
        let reason = "the access file of node \(identity.name) gives \(grants.name) no permissions"
        return isForbidden(reason, to: link) ? FlotillaError(.forbidden, reason) : nil
    }

    private func grant(_ link: Link) {
        link.rights = nil
        guard let access, case .certified(let name) = link.speaker else { return link.grants = nil }
        link.grants = access.file.grants(to: name)
    }

    func clientRole(of link: Link) -> Link.Role {
        link.grants.map { $0.rightsToAll == .all } ?? true ? .client : .limitedClient
    }

    // MARK: Requests

    /// Checks the permission for a frame from a client with limited permissions, and then handles or rejects the frame.
    func receiveFromLimitedClient(_ header: FrameHeader, _ body: ByteBuffer, on link: Link) throws(WireError) {
        guard let type = FrameType(rawValue: header.type), case .clients(let right) = type.admission,
            let reason = try refusal(of: right, type, body, on: link), isForbidden(reason, to: link)
        else { return try receiveFromClient(header, body, on: link) }
        let error = FlotillaError(.forbidden, reason)
        switch type {
        case .commands: try refuseCommands(body, error, on: link)
        case .queries: try refuseQueries(body, error, on: link)
        default: respond(.error(error), to: link, correlation: header.correlation)
        }
    }

    /// Returns the reason why the client lacks the permission for a frame, or `nil` if the frame is permitted. Other
    /// problems, such as an unknown member, are left for the frame's handler to report.
    private func refusal(
        of right: Right, _ type: FrameType, _ body: ByteBuffer, on link: Link
    ) throws(WireError) -> String? {
        guard let grants = link.grants else { return nil }
        let uid: ServerUID
        switch type {
        case .commands, .queries:
            var reader = WireReader(body)
            uid = try reader.identifier()
        case .startSingleServer, .restoreServer, .restorePart, .restoreEntries, .decideRestore:
            // These requests need the permission for all clusters, because the sender chooses the cluster ID and member
            // IDs. With the IDs of another cluster, the new member could impersonate a member of that cluster.
            return grants.refusal(of: right, to: nil)
        default:
            guard let request = try ClientRequest.decode(type, body: body) else { return nil }
            switch request.place {
            case .node: return grants.refusal(of: right, to: nil)
            case .cluster(let name): return grants.refusal(of: right, to: name)
            case .server(let server): uid = server
            }
        }
        if let known = link.rights, known.server == uid, known.rights.include(right) { return nil }
        guard let name = cluster(of: .server(uid)) else { return nil }
        link.rights = (uid, grants.rights(to: name))
        return grants.refusal(of: right, to: name)
    }

    /// Returns a `forbidden` error if the client lacks the permission for `request`, or `nil` if the request may
    /// proceed.
    package func refusal(of request: HealingRequest, on link: Link) -> FlotillaError? {
        guard case .clients(let right) = request.counterpart.admission else { return nil }
        let name = cluster(of: request.place)
        // Do not reject a request for an unknown member as forbidden. The request fails later with a different error,
        // which makes the client look for the leader.
        guard name != nil || request.place == .node, let reason = link.grants?.refusal(of: right, to: name),
            isForbidden(reason, to: link)
        else { return nil }
        return FlotillaError(.forbidden, reason)
    }

    /// Returns `request` with a cluster ID that is bound to the cluster's name, if the client has limited permissions.
    ///
    /// Permissions are granted by cluster name, but nodes identify clusters by ID. Without the binding, a client that
    /// may start only some clusters could choose the ID of another cluster, and cause the members of that cluster to be
    /// told that they were removed.
    package func withOwnIdentity(_ request: ClientRequest.StartCluster, from link: Link) -> ClientRequest.StartCluster {
        guard case .limitedClient = link.role, let access, request.cluster != .none else { return request }
        var bound = request
        bound.cluster = access.bindIdentity(request.cluster, request.name)
        return bound
    }

    /// Logs a violation of the access file, subject to a rate limit.
    ///
    /// - Returns: whether the rules are enforced, in which case the caller must reject the request or connection.
    private func isForbidden(_ reason: String, to link: Link) -> Bool {
        let isEnforced = access?.isEnforced ?? false
        if forbidden.add(at: now) {
            output.events.append(.requestForbidden(link.caller, reason: reason, isDone: !isEnforced))
        }
        return isEnforced
    }

    /// Returns the name of the cluster that a request addresses, or `nil` if the request addresses the node or an
    /// unknown member.
    package func cluster(of place: RequestPlace) -> ClusterName? {
        switch place {
        case .node: nil
        case .cluster(let name): name
        case .server(let uid): servers[uid]?.creation.clusterName
        }
    }

    /// Logs the number of forbidden requests whose individual log messages were suppressed by the rate limit.
    func reportForbiddenRequests() {
        let count = forbidden.resetUnloggedCount(at: now)
        if count > 0 { output.events.append(.moreRequestsForbidden(count)) }
    }
}
