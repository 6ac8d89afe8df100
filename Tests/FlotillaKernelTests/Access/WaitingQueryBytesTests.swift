import FlotillaAccess
import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a client with read permission cannot fill the node's memory with large waiting queries.
@Suite struct WaitingQueryBytesTests {
    @Test(arguments: [QueryConsistency.local, .consistent])
    func `the memory of large queries that wait for an entry is limited`(consistency: QueryConsistency) throws {
        var configuration = KernelConfiguration()
        configuration.readPatience = .seconds(1)
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("mine", on: [1])
        fleet[1].kernel.engine.setAccess(AccessRules(file: try AccessFile("client/app read mine"), isEnforced: true))
        let client = try fleet.client(of: fleet[1], as: Speaker("client/app"))
        let uid = try #require(fleet.server("mine", on: 1)).uid
        let never = AppliedEntry(index: LogIndex(1_000_000), term: .zero)
        let query = ByteBuffer(repeating: 0, count: 15 << 20)
        func ask(_ number: UInt64) {
            client.send { buffer in
                buffer.writeFrame(.queries) { buffer in
                    let start = buffer.writerIndex
                    QueryBatch.begin(target: uid, consistency: consistency, into: &buffer)
                    QueryBatch.append(correlation: number, after: never, into: &buffer) {
                        $0.writeImmutableBuffer(query)
                    }
                    QueryBatch.setCount(1, from: start, in: &buffer)
                }
            }
            fleet.settle()
        }
        // Run two rounds, to check that the first round's queries release their memory.
        for first: UInt64 in [1_000, 2_000] {
            for number in first..<first + 6 { ask(number) }
            fleet.run(milliseconds: 3_000)
            let codes: [FlotillaError.Code?] = (first..<first + 6).map { client.rejections[$0]?.code }
            let expected: [FlotillaError.Code?] = [.timeout, .timeout, .timeout, .timeout, .busy, .busy]
            #expect(codes == expected)
        }
    }
}
