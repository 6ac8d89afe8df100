import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests that a leader that is suspended and later resumed causes no inconsistency.
@Suite(.serialized, .realProcesses) struct PauseTests {
    @Test func `a suspended leader is replaced, and then loses no write and serves no stale read`() async throws {
        try await LocalCluster.with(3) { cluster in
            let client = try await cluster.client()
            _ = try await client.startCluster(ClusterName("kv"), machine: "kv", nodes: cluster.names)
            let store = client.cluster(try ClusterName("kv"), of: KeyValue.self)
            let key = KeyValue.Key("k")
            func put(_ value: String, through store: ClusterClient<KeyValue>) async throws {
                _ = try await store.process(.put(key, ByteBuffer(string: value), ifIndex: nil))
            }
            try await put("0", through: store)
            for round in 1...3 {
                // The leader of the previous round must have stepped down, and both followers must be able to vote.
                try await cluster.waitForAgreement(in: "kv")
                let old = try await leaderNode(of: store)
                // This client's only endpoint is the leader that is about to be suspended.
                let loyal = try await cluster.client(as: .app, of: [cluster[old]])
                let loyalStore = loyal.cluster(try ClusterName("kv"), of: KeyValue.self)
                try await put("\(round) before", through: loyalStore)

                try await cluster[old].stopped()
                let fresh = try await cluster.client(as: .app, of: cluster.nodes.filter { $0.name != old })
                let freshStore = fresh.cluster(try ClusterName("kv"), of: KeyValue.self)
                _ = try await eventually("another leader") { () -> Bool? in
                    try await put("\(round)", through: freshStore)
                    return true
                }
                let sent = await loyal.counters().sent
                // These requests queue up in the suspended leader's socket, and are the first that it handles when it
                // resumes.
                async let late = loyalStore.query(.get(key), consistency: .consistent)
                async let lateWrite: Void = put("\(round) late", through: loyalStore)
                _ = try await eventually("both requests are sent") { () -> Bool? in
                    await loyal.counters().sent >= sent + 2 ? true : nil
                }
                cluster[old].signal(SIGCONT)
                let answer = try await late
                guard case .item(let item) = answer else {
                    Issue.record("no value")
                    return
                }
                let seen = String(buffer: item.value)
                #expect(seen == "\(round)" || seen == "\(round) late", "read \(seen) after \(round) was acknowledged")
                do {
                    try await lateWrite
                    let now = try await freshStore.query(.get(key), consistency: .consistent)
                    guard case .item(let item) = now else {
                        Issue.record("no value")
                        return
                    }
                    #expect(String(buffer: item.value) == "\(round) late", "an acknowledged write is lost")
                } catch let error as FlotillaError where error.code == .outcomeUnknown {}
                await loyal.shutdown()
                await fresh.shutdown()
            }
            await client.shutdown()
        }
    }
}
