import Testing

@testable import FlotillaNode

@Suite struct ConnectionLimitTests {
    @Test func `the memory limit restricts client connections, and some connections are reserved for nodes`() {
        let limit = ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20)
        #expect(limit.allows(1_984, withNewClient: true) && !limit.allows(1_985, withNewClient: true))
        #expect(limit.allows(2_048, withNewClient: false) && limit.cause == "memory-max-bytes")
    }

    @Test func `the same memory allows fewer connections when they are encrypted`() {
        #expect(ConnectionLimit(openFiles: 65_536, memoryBytes: 128 << 20, isEncrypted: true).mostWithClients == 755)
    }

    @Test func `the limit on open files applies if it allows fewer connections than the memory limit`() {
        let limit = ConnectionLimit(openFiles: 1_024, memoryBytes: 128 << 20)
        #expect(limit.mostWithClients == 832 && limit.cause.contains("ulimit"))
    }
}
