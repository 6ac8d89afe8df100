import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests how real nodes handle corrupted files.
@Suite(.serialized, .realProcesses) struct CorruptionTests {
    private func put(_ numbers: Range<Int>, in store: ClusterClient<KeyValue>, bytes: Int = 1) async throws {
        for number in numbers {
            let value = ByteBuffer(string: "value \(number) " + String(repeating: "v", count: bytes))
            _ = try await store.process(.put(KeyValue.Key("k\(number)"), value, ifIndex: nil))
        }
    }

    private func expectAll(_ numbers: Range<Int>, in store: ClusterClient<KeyValue>) async throws {
        for number in numbers {
            let answer = try await store.query(.get(KeyValue.Key("k\(number)")))
            guard case .item(let item) = answer else {
                Issue.record("k\(number) is gone")
                continue
            }
            #expect(String(buffer: item.value).hasPrefix("value \(number) "))
        }
    }

    /// Flips one bit of `text` in the first file with the given suffix that contains the text. Returns that file's
    /// name, or `nil` if no file contains the text.
    private func corrupt(_ text: String, in directory: URL, suffix: String) throws -> String? {
        let files = FileManager.default.enumerator(at: directory, includingPropertiesForKeys: nil)
        while let file = files?.nextObject() as? URL {
            guard file.lastPathComponent.hasSuffix(suffix) else { continue }
            let bytes = try Data(contentsOf: file)
            guard let place = bytes.range(of: Data(text.utf8))?.lowerBound else { continue }
            // Modify the file in place, because a running node may be reading it.
            let handle = try FileHandle(forWritingTo: file)
            try handle.seek(toOffset: UInt64(place))
            try handle.write(contentsOf: [bytes[place] ^ 0x40])
            try handle.close()
            return file.lastPathComponent
        }
        return nil
    }

    @Test func `a member with a corrupted write-ahead log is replaced, and no cluster loses data`() async throws {
        try await LocalCluster.with(3) { cluster in
            let client = try await cluster.client()
            for name in ["a", "b"] {
                _ = try await client.startCluster(ClusterName(name), machine: "kv", nodes: cluster.names)
            }
            let first = client.cluster(try ClusterName("a"), of: KeyValue.self)
            let second = client.cluster(try ClusterName("b"), of: KeyValue.self)
            try await put(0..<50, in: first)
            // The victim must have the entry to corrupt, and a later batch. Corruption to its last batch is a torn
            // write.
            try await cluster.waitForAgreement(in: "a")
            try await put(100..<150, in: second)
            try await cluster.waitForAgreement(in: "b")
            let leader = try await leaderNode(of: first)
            let victim = leader == "n1" ? 2 : 1
            try await cluster["n\(victim)"].killed()
            #expect(try corrupt("value 20 ", in: cluster.dataDirectory(victim), suffix: ".wal") != nil)
            let old = try await first.members().configuration.members
            try await cluster.restart("n\(victim)")
            _ = try await eventually("a new member in place of the lost one") {
                let members = try await first.members().configuration.members
                return members.count == 3 && members.allSatisfy(\.isVoter) && members != old ? true : nil
            }
            for text in ["0000000000000001.wal", "at offset "] { try await cluster["n\(victim)"].prints(text) }
            // Kill the third node, so that the majority must include the replacement member.
            let third = (1...3).first { $0 != victim && "n\($0)" != leader } ?? 3
            try await cluster["n\(third)"].killed()
            try await expectAll(0..<50, in: first)
            try await expectAll(100..<150, in: second)
            try await put(50..<60, in: first)
            await client.shutdown()
        }
    }

    @Test func `a cluster's only member becomes lost after log corruption, and names the file`() async throws {
        try await LocalCluster.with(1) { cluster in
            let client = try await cluster.client()
            _ = try await client.startCluster(ClusterName("kv"), machine: "kv", nodes: cluster.names)
            let store = client.cluster(try ClusterName("kv"), of: KeyValue.self)
            try await put(0..<50, in: store)
            try await cluster["n1"].killed()
            #expect(try corrupt("value 20 ", in: cluster.dataDirectory(1), suffix: ".wal") != nil)
            try await cluster.restart("n1")
            let overview = try await client.overview(of: NodeName("n1"))
            let server = try #require(overview.servers.first)
            #expect(server.state == "lost" && server.note.contains("0000000000000001.wal"), "\(server)")
            let refusal = await #expect(throws: FlotillaError.self) {
                try await store.process(
                    .put(KeyValue.Key("k"), ByteBuffer(string: "v"), ifIndex: nil), timeout: .seconds(1))
            }
            #expect(refusal?.code == .noLeader || refusal?.code == .unknownCluster, "\(String(describing: refusal))")
            await client.shutdown()
        }
    }

    @Test func `a corrupted segment entry is fetched from another member`() async throws {
        let flags = ["--flush-min-bytes", "4096", "--snapshot-interval-bytes", "1073741824"]
        try await LocalCluster.with(3, flags: flags) { cluster in
            let client = try await cluster.client()
            _ = try await client.startCluster(ClusterName("kv"), machine: "kv", nodes: cluster.names)
            let store = client.cluster(try ClusterName("kv"), of: KeyValue.self)
            // Write more than one write-ahead log file can hold, so that the first entries are flushed to segments.
            try await put(0..<200, in: store, bytes: 64 << 10)
            let leader = try await leaderNode(of: store)
            let number = try #require(Int(leader.dropFirst()))
            _ = try await eventually("a damaged segment") {
                try corrupt("value 20 ", in: cluster.dataDirectory(number), suffix: ".seg")
            }
            // Retry, because the node may still serve the entry from memory while it syncs the segment.
            _ = try await eventually("the entry from another member") { () -> Bool? in
                let hasFoundCorruption = cluster[leader].printed.contains("is damaged: its entries are fetched")
                do {
                    try await expectAll(20..<21, in: store)
                } catch let error as FlotillaError where error.code == .busy {
                    return nil
                }
                return hasFoundCorruption ? true : nil
            }
            _ = try await eventually("the end of the repair") {
                let servers = try await client.overview(of: NodeName(leader)).servers
                let repaired = servers.first?.values.first { $0.name == "entries_repaired_total" }?.value ?? 0
                return repaired > 0 ? true : nil
            }
            #expect(try await leaderNode(of: store) == leader, "it goes on leading")
            await client.shutdown()
        }
    }
}
