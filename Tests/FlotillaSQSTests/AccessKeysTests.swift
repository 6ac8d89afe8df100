import FlotillaSecurity
import Testing

@testable import FlotillaSQS

@Suite struct AccessKeysTests {
    private let secret = "0123456789abcdef"

    @Test func `a file can have comments, tabs and the line ends of Windows`() throws {
        let keys = try AccessKeys("# keys\r\n\r\n a\t\(secret) # main\r\nb \(secret)#1 shop", path: "keys")
        #expect(keys["a"] == AccessKeys.Key(secret: secret, tenant: .default))
        #expect(keys["b"] == AccessKeys.Key(secret: secret + "#1", tenant: try #require(TenantName("shop"))))
        #expect(keys.hasSeveralTenants)
    }

    @Test(arguments: ["S", "a,S", "a short", "a \"S\"", "a S b c", "a S shop:x", "a/b S", "first S"])
    func `an invalid line is reported by its number, without its secret`(line: String) throws {
        let error = try #require(throws: SecurityFileError.self) {
            try AccessKeys("first S\n\(line)".replacing("S", with: secret), path: "keys")
        }
        #expect(error.description.hasPrefix("keys, line 2: ") && !error.description.contains(secret))
    }
}
