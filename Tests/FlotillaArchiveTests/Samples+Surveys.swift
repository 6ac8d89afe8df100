import FlotillaClient
import FlotillaWire
import Foundation
import Logging

@testable import FlotillaArchive

extension MemberReport {
    /// Returns a status report of the member on the node with the number `node`, in a cluster of three voters.
    static func sample(_ node: UInt64, at index: LogIndex, term: Term = 3, leader: Int? = 1) throws -> MemberReport {
        let place = ServerPlace(
            id: try ServerID("kv@n\(node)"), uid: ServerUID(high: 1, low: node),
            address: NodeAddress(host: "127.0.0.1", port: 1))
        return MemberReport(
            place: place, term: term, last: AppliedEntry(index: index, term: term), applied: index,
            leader: try leader.map { try ServerID("kv@n\($0)") }, voters: 3)
    }
}

extension ClusterView {
    /// A cluster `kv` on the nodes n1 to n3.
    static func sample(
        _ reports: [MemberReport] = [], id: ClusterID = Shelf.cluster, at time: Date = .now, previous: LogIndex? = nil
    ) throws -> ClusterView {
        let row = ClusterPage.Cluster(
            id: id, name: try ClusterName("kv"), machine: "kv", leader: nil,
            members: try (1...3).map { try ServerID("kv@n\($0)") })
        let mark = previous.map { LogMark(entry: AppliedEntry(index: $0, term: 3), time: time) }
        return ClusterView(row, reports: reports, at: time, previous: mark)
    }
}

extension Logger {
    static let silent = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
}

/// Polls until `holds` returns `true`. The only timeout is the suite's time limit.
func until(_ holds: () throws -> Bool) async throws {
    while try !holds() { try await Task.sleep(for: .milliseconds(5)) }
}
