import FlotillaClient
import FlotillaWire
import Foundation
import Seats
import TestSupport
import Testing

/// Tests the tutorial's `Seats` state machine and node with real processes.
@Suite(.serialized, .withoutCertificates("its node takes no certificates"), .realProcesses)
struct SeatsNodeTests {
    @Test func `a held seat can be bought after the leader is killed, and is sold only once`() async throws {
        try await LocalCluster.with(3, program: "SeatsNode") { cluster in
            let (anna, ben) = (try await cluster.client(), try await cluster.client())
            let name = try ClusterName("hall")
            let hers = anna.cluster(name, of: Seats.self)
            try await cluster.waitForAgreement(in: "hall")
            let his = ben.cluster(name, of: Seats.self)
            #expect(try await hers.process(.hold("A1")).reply == .done)
            #expect(try await his.process(.hold("A1")).reply == .refused)
            try await cluster[leaderNode(of: hers)].killed()
            #expect(try await hers.process(.buy("A1")).reply == .done)
            #expect(try await his.process(.hold("A2")).reply == .done)
            #expect(try await his.query(Seats.Query(seat: "A1")) == .sold)
            // A seat must be released when the client that holds it shuts down.
            await ben.shutdown()
            _ = try await eventually("the seat is free") { () -> Bool? in
                try await hers.query(Seats.Query(seat: "A2")) == .free ? true : nil
            }
            await anna.shutdown()
        }
    }
}
