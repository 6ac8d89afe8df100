import Testing

@testable import FlotillaNode

@Suite struct ConnectionLimitTests {
    @Test func `the memory limit restricts client connections, and some connections are reserved for nodes`() {
        let limit = ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20)
        #expect(limit.allows(1_984, with: .client) && !limit.allows(1_985, with: .client))
        #expect(limit.allows(2_048, with: .unidentified) && limit.cause == "memory-max-bytes")
    }

    @Test func `operators have a reserve, and do not displace other clients`() {
        let limit = ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20)
        #expect(limit.allows(2_000, with: .fleetOperator) && !limit.allows(2_001, with: .fleetOperator))
        #expect(limit.allows(1_986, with: .client, operators: 2) && !limit.allows(1_987, with: .client, operators: 2))
        #expect(!limit.allows(2_001, with: .client, operators: 500), "the other nodes keep their connections")
    }

    @Test func `the same memory allows fewer connections when they are encrypted`() {
        #expect(ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20, isEncrypted: true).mostWithClients == 755)
    }

    @Test func `the limit on open files applies if it allows fewer connections than the memory limit`() {
        let limit = ConnectionLimit(openFiles: 1_024, memoryBytes: 128 << 20)
        #expect(limit.mostWithClients == 832 && limit.cause.contains("ulimit"))
    }
}
