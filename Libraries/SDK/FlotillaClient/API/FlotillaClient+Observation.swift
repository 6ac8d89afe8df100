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
        let answers = await askEach(fleet.connected) {
            try await self.overview(at: $0, detail: detail, self.deadline(nil))
        }
        let reports = answers.compactMap(\.value)
        var observation = FleetObservation(
            nodes: reports,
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
        return try await overview(at: address, of: name, detail: .health, deadline(nil))
    }

    /// Asks the catalogue for the clusters that exist although no responding node has a member, and adds them to an
    /// observation.
    package func addLostClusters(to observation: inout FleetObservation) async {
        func names(in observation: FleetObservation) -> [ClusterName] {
            observation.nodes.flatMap { $0.servers + $0.restores }.filter { $0.state != "removed" }.map(\.cluster)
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
}
