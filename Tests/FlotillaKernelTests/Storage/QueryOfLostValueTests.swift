import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a key-value cluster in which one value is corrupted on all members.
@Suite(.serialized) struct QueryOfLostValueTests {
    @Test func `clients are told to rewrite a value that no member has, and can read other values`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("a", "first value"))
        #expect(await files.put("b", "second value"))
        await files.run(milliseconds: 500)
        for number in 1...3 {
            let server = try #require(fleet.server("c", on: number))
            fleet[number].kernel.engine.logs.flush(server, through: server.core.durableIndex)
            await files.snapshot(on: number)
        }
        await files.run(milliseconds: 1_000)
        for number in 1...3 {
            files.flipBit(ofEntry: "first value", of: try #require(fleet.server("c", on: number)).uid, on: number)
        }
        #expect(await files.get("a", on: 1).contains("fetched from the other members"))
        await files.run(milliseconds: 15_000)
        #expect(await files.get("a", on: 1).contains("write its value again"))
        #expect(await files.get("b", on: 1) == "second value")
        // One job reads the entries for all queries of a frame, so both queries fail, but with different messages.
        let client = fleet.client(of: fleet[1])
        get(["a", "b"], from: try #require(fleet.server("c", on: 1)), by: client)
        #expect(await files.run { client.rejections.count == 2 })
        #expect(client.rejections[0]?.message.contains("write its value again") == true)
        #expect(client.rejections[1]?.message.contains("fetched from the other members") == true)
        #expect(await files.put("a", "new"))
        await files.run(milliseconds: 500)
        #expect(await files.get("a", on: 1) == "new")
    }

    /// Sends one frame with a query for each key. Each query's correlation ID is the key's index in `keys`.
    private func get(_ keys: [String], from server: HostedServer, by client: TestClient) {
        client.send { buffer in
            buffer.writeFrame(.queries) { buffer in
                let start = buffer.writerIndex
                QueryBatch.begin(target: server.uid, consistency: .local, into: &buffer)
                for (place, key) in keys.enumerated() {
                    QueryBatch.append(correlation: UInt64(place), into: &buffer) {
                        KeyValue.Query.get(KeyValue.Key(key)).encode(into: &$0)
                    }
                }
                QueryBatch.setCount(keys.count, from: start, in: &buffer)
            }
        }
    }
}
