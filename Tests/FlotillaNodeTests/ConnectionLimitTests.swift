import Testing

@testable import FlotillaNode

@Suite struct ConnectionLimitTests {
    @Test func `memory limits the clients, and leaves connections for other nodes`() {
        let limit = ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20)
        #expect(limit.allows(1_984, withNewClient: true) && !limit.allows(1_985, withNewClient: true))
        #expect(limit.allows(2_048, withNewClient: false) && limit.cause == "memory-max-bytes")
    }

    @Test func `encrypted connections need more memory`() {
        #expect(ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20, isEncrypted: true).mostWithClients == 755)
    }

    @Test func `a lower limit on open files still applies`() {
        let limit = ConnectionLimit(openFiles: 1_024, memoryBytes: 128 << 20)
        #expect(limit.mostWithClients == 832 && limit.cause.contains("ulimit"))
    }
}
