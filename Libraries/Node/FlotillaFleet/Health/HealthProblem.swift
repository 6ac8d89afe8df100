import FlotillaWire

/// A finding of `FleetHealth`.
package struct HealthProblem: Equatable, Sendable {
    package enum Severity: String, Sendable {
        /// Clients fail, data is lost, or the check is incomplete.
        case failure
        /// Clients succeed, but redundancy or a reserve is reduced.
        case warning
    }

    /// The kind of a problem. The raw values are part of the output of `flotilla health` and of the exporter. Problems
    /// are listed in the order of these cases.
    package enum Code: String, CaseIterable, Sendable {
        case unreachable
        case candidateDisk = "candidate_disk"
        case sharedAddress = "shared_address"
        case separateFleets = "separate_fleets"
        case refusesClients = "refuses_clients"
        case noLeader = "no_leader"
        case noWriteQuorum = "no_write_quorum"
        case noRoom = "no_room"
        case clusterLost = "cluster_lost"
        case incomplete
        case membersDiffer = "members_differ"
        case snapshotFailing = "snapshot_failing"

        case unidentifiedEndpoint = "unidentified_endpoint"
        case isolated
        case disconnected
        case nodeFull = "node_full"
        case diskStalled = "disk_stalled"
        case restartLoop = "restart_loop"
        case catalogueUnreachable = "catalogue_unreachable"
        case duplicateName = "duplicate_name"
        case membersDiffered = "members_differed"
        case memberHalted = "member_halted"
        case memberLost = "member_lost"
        case memberMissing = "member_missing"
        case memberLagging = "member_lagging"
        case underReplicated = "under_replicated"
        case slowCall = "slow_call"
        case clusterFull = "cluster_full"
        case zoneMissing = "zone_missing"
        case restorePending = "restore_pending"
        case frozenCopy = "frozen_copy"

        package var severity: Severity {
            switch self {
            case .unreachable, .candidateDisk, .sharedAddress, .separateFleets, .refusesClients, .noLeader,
                .noWriteQuorum, .noRoom, .clusterLost, .incomplete, .membersDiffer, .snapshotFailing:
                .failure
            default: .warning
            }
        }

        /// The anchor of the section in `docs/runbook.md` that says what to do.
        package var runbookAnchor: String {
            switch self {
            case .unreachable, .unidentifiedEndpoint: "flotillanodedown"
            case .candidateDisk: "flotillanodecamebackempty"
            case .sharedAddress: "nodes-advertise-the-same-address"
            case .separateFleets: "nodes-have-never-met"
            case .refusesClients: "flotillaconnectionsfilling"
            case .noLeader: "flotillaclusterwithoutleader"
            case .noWriteQuorum, .incomplete: "flotillaclientsfail"
            case .noRoom, .nodeFull: "flotillagrowthrefused"
            case .clusterLost: "flotillaclusterlost"
            case .isolated, .disconnected: "flotillanodesapart"
            case .diskStalled: "flotillaslowdisk"
            case .restartLoop: "flotillarestartloop"
            case .catalogueUnreachable: "flotillacatalogueunreachable"
            case .duplicateName: "flotilladuplicatename"
            case .membersDiffer, .membersDiffered: "flotillamembersdiffer"
            case .memberHalted: "flotillaserverhalted"
            case .memberLost: "flotillaserverlost"
            case .memberMissing, .underReplicated: "flotillaclustershort"
            case .memberLagging: "flotillareplicationlag"
            case .snapshotFailing: "flotillasnapshotfailing"
            case .slowCall: "a-call-into-a-state-machine-is-slow"
            case .clusterFull: "flotillatreefilling"
            case .restorePending, .frozenCopy: "a-restore-is-pending-or-a-copy-is-frozen"
            case .zoneMissing: "a-node-has-no-zone"
            }
        }
    }

    package var code: Code
    /// The name of the affected node, or the address of an endpoint.
    package var node: String?
    package var cluster: ClusterName?
    package var clusterID: ClusterID?
    package var message: String

    package var severity: Severity { code.severity }

    init(_ code: Code, node: String? = nil, cluster: ClusterName? = nil, _ message: String) {
        (self.code, self.node, self.cluster, self.message) = (code, node, cluster, message)
    }

    init(_ code: Code, of cluster: ObservedCluster, on node: NodeName? = nil, _ message: String) {
        self.init(code, node: node?.description, cluster: cluster.name, message)
        clusterID = cluster.id
    }
}

extension [HealthProblem] {
    /// Returns at most `limit` problems of each code, and the number of problems that were left out. One stopped node
    /// causes a warning for each of its clusters.
    package func abridged(to limit: Int = 10) -> (shown: [HealthProblem], omitted: Int) {
        var counts: [HealthProblem.Code: Int] = [:]
        let shown = filter { problem in
            counts[problem.code, default: 0] += 1
            return counts[problem.code, default: 0] <= limit
        }
        return (shown, count - shown.count)
    }
}
