import FlotillaWire
import NIOCore

/// Collects the observations from which the command line and the exporter judge a fleet.
///
/// The client's timeout applies to each request instead of the whole call, so a node that sends a long response slowly
/// is not reported as silent.
extension FlotillaClient {
    /// Asks all nodes for their overviews, and one node for the roster. Failures become part of the result.
    ///
    /// - Returns: The observation, and the error of a connected node if no node has responded.
    package func observe(_ detail: OverviewDetail) async -> (observation: FleetObservation, failure: (any Error)?) {
        let fleet: (connected: [(address: NodeAddress, node: Hello.Node)], silent: [SilentNode])
        do { fleet = try await tryFleet(deadline(nil)) } catch { return (FleetObservation(nodes: []), error) }
        async let roster = fleet.connected.isEmpty ? nil : self.roster()
        var answers = await askEach(fleet.connected) { try await self.report(at: $0, detail) }
        answers += await askEach(Self.unlistedPeers(in: answers, besides: fleet.silent)) {
            try await self.report(at: $0, detail)
        }
        let reports = answers.compactMap(\.value)
        var observation = FleetObservation(
            nodes: Self.overviews(from: reports),
            silent: (fleet.silent + answers.compactMap(\.silence)).map { node in
                let title = node.name.map { node.description.contains("node \($0) ") ? "" : "node \($0): " } ?? ""
                return FleetObservation.Silence(
                    name: node.name, address: node.address, reason: title + node.description)
            })
        do { observation.roster = try await roster } catch {
            if !reports.isEmpty { observation.gaps.append("could not read the list of nodes: \(error.reasonOfEnd)") }
        }
        guard reports.isEmpty, case .failure(let error)? = answers.first?.result else { return (observation, nil) }
        return (observation, error)
    }

    /// Like `observe(_:)`, but throws if no node responds.
    package func observeReachableFleet() async throws -> FleetObservation {
        _ = try await connectedNodes(deadline(nil))
        let (observation, failure) = await observe(.health)
        guard observation.nodes.isEmpty else { return observation }
        throw failure ?? FlotillaError(.unreachable, "no node could be reached")
    }

    /// Returns the overview of one node, without waiting for other nodes.
    ///
    /// - Parameter name: The node's name, or `nil` for the node at the client's first endpoint.
    package func observe(node name: NodeName?) async throws -> NodeOverview {
        let address = if let name { try await address(of: name, deadline(nil)) } else { try await endpoints()[0] }
        return Self.overviews(from: [try await report(at: address, of: name, .health)])[0]
    }

    /// Asks the catalogue for the clusters that exist although no responding node has a member, and adds them to an
    /// observation.
    package func addLostClusters(to observation: inout FleetObservation) async {
        func names(in observation: FleetObservation) -> [ClusterName] {
            observation.nodes.flatMap(\.servers).filter { $0.state != "removed" }.map(\.cluster)
        }
        guard !observation.nodes.isEmpty else { return }
        guard observation.silent.isEmpty else {
            // An error is ignored, because the silent nodes make the observation incomplete anyway.
            let registered = try? await registeredNames(from: Set(observation.nodes.map(\.node.id)))
            observation.lostClusters = registered?.subtracting(names(in: observation)).sorted() ?? []
            return
        }
        do {
            observation.lostClusters = try await lostClusters(besides: names(in: observation)) {
                let again = await observe(.health).observation
                return again.silent.isEmpty && !again.nodes.isEmpty ? names(in: again) : nil
            }
        } catch {
            observation.gaps.append("could not check for clusters that have no members left: \(error.reasonOfEnd)")
        }
    }

    // MARK: Nodes of earlier releases

    /// A node's overview and, if the node runs a release before 0.6, its list of clusters.
    private typealias Report = (overview: NodeOverview, rows: [Row])

    private func report(
        at address: NodeAddress, of node: NodeName? = nil, _ detail: OverviewDetail
    ) async throws
        -> Report
    {
        let overview = try await overview(at: address, of: node, detail: detail, deadline(nil))
        guard overview.detail == nil, !overview.servers.isEmpty else { return (overview, []) }
        return (overview, try await rows(at: address, deadline(nil)))
    }

    /// Returns the nodes that appear only as peers in the overviews of release 0.1, which cannot list its nodes.
    private static func unlistedPeers(
        in answers: [NodeAnswer<Report>], besides silent: [SilentNode]
    ) -> [(address: NodeAddress, node: Hello.Node)] {
        var known = Set(answers.map(\.node.name) + silent.compactMap(\.name))
        let peers = answers.compactMap(\.value?.overview).filter { $0.release == nil }.flatMap(\.peers)
        return peers.filter { known.insert($0.name).inserted }.map {
            ($0.address, Hello.Node(id: .none, name: $0.name, incarnation: Incarnation(0), address: $0.address))
        }
    }

    /// Returns the overviews, in which the members of earlier releases have the membership that their lists imply.
    private static func overviews(from reports: [Report]) -> [NodeOverview] {
        guard reports.contains(where: { !$0.rows.isEmpty }) else { return reports.map(\.overview) }
        let all = reports.flatMap(\.overview.servers)
        let learners = Set(all.filter { $0.state == "nonVoter" || $0.state == "promotable" }.map(\.id))
        return reports.map { overview, rows in
            var overview = overview
            let named = Dictionary(grouping: rows, by: \.cluster.name)
            for (position, server) in overview.servers.enumerated() {
                guard let row = named[server.cluster]?.first(where: { $0.server?.uid ?? server.uid == server.uid })
                else { continue }
                overview.servers[position].membership = row.membership(of: server, learners: learners)
            }
            return overview
        }
    }
}

extension FlotillaClient.Row {
    /// Returns the member's view of its cluster.
    ///
    /// - Parameter learners: The members that say that they have no vote. Releases before 0.3 do not list roles.
    fileprivate func membership(of member: NodeOverview.Server, learners: Set<ServerID>) -> ReportedMembership {
        var seats =
            server?.configuration.seatList()
            ?? cluster.members.map { ReportedMembership.Seat(node: $0.node, isVoter: !learners.contains($0)) }
        // The list does not say which two voters of a move share a vote, so assume that any two may do so.
        if member["open_moves"] == 1, member["voters"] ?? 0 > member["intended_voters"] ?? .max {
            for position in seats.indices { seats[position].sharesVote = seats[position].isVoter }
        }
        return ReportedMembership(
            cluster: cluster.id, seats: seats, appliesEntries: server?.state != .halted,
            isEnding: server?.state == .ending)
    }
}
