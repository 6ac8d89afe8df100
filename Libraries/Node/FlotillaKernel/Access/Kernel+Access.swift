import FlotillaAccess
import FlotillaStorage
import FlotillaWire
import NIOCore

/// What the owner of a certificate may do.
///
/// Connections that show none, and those of clients that may do everything, have the role `client`: nothing is looked up for
/// their frames. Only those of other clients have the role `limitedClient`.
extension Kernel {
    /// Has other rules hold, also for connections that are open.
    ///
    /// - Parameter rules: `nil` if each certificate gives every right.
    public func setAccess(_ rules: AccessRules?) {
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

    /// Keeps members from sending anything more to the sessions of clients that may not write to their clusters any more.
    private func silenceSessions() {
        for server in servers {
            for (session, id) in server.sessions.links where refusalToWrite(to: server, over: id) != nil {
                server.sessions.links[session] = nil
                // If the client gets the right back, it must know that there is a gap.
                server.sessions.missed.insert(session)
            }
            // These requests were allowed when they came, and would attach their connections once the sessions are known.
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

    /// Why a connection may not go on after this hello; `nil` if it may.
    func refusalOfSpeaker(of link: Link, saying role: Hello.Role) -> FlotillaError? {
        guard case .certified(let name) = link.speaker else { return nil }
        if let reason = name.refusal(of: role) { return FlotillaError(.refused, reason) }
        grant(link)
        return refusalOfSpeaker(of: link)
    }

    /// Why nobody with this certificate may be connected.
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

    /// Receives a frame of a client that has not every right.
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

    /// Why a client may not send a frame; `nil` if it may. What is wrong with the frame itself is told by whoever handles it.
    private func refusal(
        of right: Right, _ type: FrameType, _ body: ByteBuffer, on link: Link
    ) throws(WireError) -> String? {
        guard let grants = link.grants else { return nil }
        let uid: ServerUID
        switch type {
        case .commands, .queries:
            var reader = WireReader(body)
            uid = try reader.identifier()
        case .startSingleServer, .restoreServer, .restorePart, .restoreEntries:
            // Their sender chooses the identities of a cluster and of its members. With those of another cluster, the new
            // server would speak to that one's members as one of them.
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

    /// Why a client may not send a request; `nil` if it may.
    func refusal(of request: HealingRequest, on link: Link) -> FlotillaError? {
        guard case .clients(let right) = request.counterpart.admission else { return nil }
        let name = cluster(of: request.place)
        // A request to an unknown server gets another error, by which its client looks for the leader.
        guard name != nil || request.place == .node, let reason = link.grants?.refusal(of: right, to: name),
            isForbidden(reason, to: link)
        else { return nil }
        return FlotillaError(.forbidden, reason)
    }

    /// A request to start a cluster, with an identity that no cluster of another name has.
    ///
    /// Rights are given by names, but nodes know clusters by their identities. Whoever may start only some clusters could
    /// otherwise draw the identity of another, and have its members told that they were removed.
    func withOwnIdentity(_ request: ClientRequest.StartCluster, from link: Link) -> ClientRequest.StartCluster {
        guard case .limitedClient = link.role, let access, request.cluster != .none else { return request }
        var bound = request
        bound.cluster = access.bindIdentity(request.cluster, request.name)
        return bound
    }

    /// Notes what the access file does not allow.
    ///
    /// - Returns: whether it must not be done.
    private func isForbidden(_ reason: String, to link: Link) -> Bool {
        let isEnforced = access?.isEnforced ?? false
        if forbidden.add(at: now) {
            output.events.append(.requestForbidden(link.caller, reason: reason, isDone: !isEnforced))
        }
        return isEnforced
    }

    /// The cluster that a request is about; `nil` if it is about the node.
    func cluster(of place: RequestPlace) -> ClusterName? {
        switch place {
        case .node: nil
        case .cluster(let name): name
        case .server(let uid): servers[uid]?.creation.clusterName
        }
    }

    /// Logs how many requests were forbidden beyond those that are logged one by one.
    func reportForbiddenRequests() {
        let count = forbidden.resetUnloggedCount(at: now)
        if count > 0 { output.events.append(.moreRequestsForbidden(count)) }
    }
}
