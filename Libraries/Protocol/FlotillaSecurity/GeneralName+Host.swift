import SwiftASN1
import X509

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

extension GeneralName {
    /// Creates a subject alternative name from an IP address or a DNS name. Returns `nil` if `host` is neither.
    package init?(host: String) {
        if let address = Self.address(host, AF_INET, 4) ?? Self.address(host, AF_INET6, 16) {
            self = .ipAddress(ASN1OctetString(contentBytes: address[...]))
        } else if !host.isEmpty, host.utf8.count <= 253, host.utf8.allSatisfy(Self.isHostCharacter) {
            self = .dnsName(host)
        } else {
            return nil
        }
    }

    /// The DNS name or IP address as a string, or `nil` for any other kind of name.
    package var host: String? {
        switch self {
        case .dnsName(let name): return name
        case .ipAddress(let address):
            guard let family = [4: AF_INET, 16: AF_INET6][address.bytes.count] else { return nil }
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            let bytes = Array(address.bytes)
            guard inet_ntop(family, bytes, &text, socklen_t(text.count)) != nil else { return nil }
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        default: return nil
        }
    }

    private static func address(_ text: String, _ family: Int32, _ count: Int) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: count)
        return inet_pton(family, text, &bytes) == 1 ? bytes : nil
    }

    private static func isHostCharacter(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "*"),
            UInt8(ascii: "_"):
            true
        default: false
        }
    }
}
