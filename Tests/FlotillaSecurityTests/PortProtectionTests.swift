import FlotillaSecurity
import FlotillaWire
import Testing

@Suite struct PortProtectionTests {
    private func check(_ host: String, _ clients: PortProtection.Clients, lendsCertificate: Bool = false) throws -> Bool
    {
        try PortProtection(clients, hasCertificateForNodes: lendsCertificate, requiring: "Set a", waiving: "set b")
            .check(NodeAddress(host: host, port: 1))
    }

    @Test(arguments: ["127.0.0.1", "127.9.9.9", "::1", "localhost"])
    func `a loopback port needs no certificates, unless it would lend the service's certificate`(host: String) throws {
        #expect(try !check(host, .unverifiedByDefault))
        #expect(throws: PortProtection.Refusal.self) { try check(host, .unverifiedByDefault, lendsCertificate: true) }
        #expect(try !check(host, .unverifiedByChoice, lendsCertificate: true))
    }

    @Test(arguments: ["0.0.0.0", "0", "::", "192.0.2.1", "::ffff:192.0.2.1", "127.!"])
    func `any other port needs certificates or an explicit choice`(host: String) throws {
        let refusal = try #require(throws: PortProtection.Refusal.self) { try check(host, .unverifiedByDefault) }
        #expect(refusal.description.contains("Set a") && refusal.description.hasSuffix("set b"))
        #expect(try !check(host, .verified))
        #expect(try check(host, .unverifiedByChoice), "the service reports that it is unprotected")
    }
}
