import FlotillaWire

extension FleetState {
    /// The fleet-wide warnings that `node status` prints, such as under-replicated clusters and failing snapshots.
    var warnings: [String] {
        func names(_ all: [some CustomStringConvertible]) -> String {
            all.prefix(10).map(\.description).joined(separator: " ")
                + (all.count > 10 ? " and \(all.count - 10) more" : "")
        }
        let short = clusters.compactMap(\.leading).filter { $0["short"] == 1 || $0.note.hasPrefix("blocked: ") }
        let reasons = Dictionary(grouping: short, by: \.note).sorted { $0.key < $1.key }
        var warnings = reasons.prefix(10).map { "\(names($0.value.map(\.cluster))): \($0.key)" }
        if reasons.count > 10 {
            warnings.append("\(short.count) clusters are under-replicated or blocked in total (flotilla cluster list)")
        }
        let failing = clusters.filter { $0.servers.values.contains { $0["snapshot_failing"] == 1 } }.map(\.name)
        if !failing.isEmpty {
            warnings.append(
                "snapshots of these clusters are failing (flotilla node status NODE shows why): \(names(failing))")
        }
        let full = nodes.filter { $0["growth_refused"] == 1 }.map(\.node.name)
        if !full.isEmpty {
            warnings.append(
                "these nodes have too little memory or disk space for their clusters to grow: \(names(full))")
        }
        let single = clusters.filter { $0.leading?["wanted_voters"] == 1 && $0.leading?["managed"] == 0 }.map(\.name)
        if nodes.count >= 3, !single.isEmpty {
            warnings.append("these clusters have one voter (flotilla cluster resize NAME --size 3): \(names(single))")
        }
        let alone = nodes.filter { $0["configured_peers"] == 0 && !$0.peers.isEmpty }.map(\.node.name)
        if !alone.isEmpty {
            warnings.append(
                "these nodes have no 'peers' setting, and would not find their fleet if restarted with an empty "
                    + "data directory: \(names(alone))")
        }
        let cutOff = nodes.filter { $0["catalogue_unreachable"] == 1 }.map(\.node.name)
        if !cutOff.isEmpty {
            warnings.append(
                "these nodes can't create clusters, because they can't reach a leader of the catalogue of "
                    + "names: \(names(cutOff))")
        }
        return warnings
    }
}
