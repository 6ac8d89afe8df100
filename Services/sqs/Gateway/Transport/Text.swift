import Crypto
import FlotillaText
import Foundation
import NIOCore

extension UInt8 {
    /// Whether the byte is an ASCII letter, a digit, a hyphen or an underscore.
    var isIdentifierCharacter: Bool {
        switch Unicode.Scalar(self) {
        case "a"..."z", "A"..."Z", "0"..."9", "-", "_": true
        default: false
        }
    }
}

extension String {
    init(bytes: some Collection<UInt8>) { self.init(decoding: bytes, as: UTF8.self) }

    /// Formats a random number and a counter as a UUID of version 4.
    init(uuid random: UInt64, _ counter: UInt64) {
        let words = ((random & ~0xf000 | 0x4000).bigEndian, (counter | 1 << 63).bigEndian)
        var digits = withUnsafeBytes(of: words) { $0.hexadecimal }
        self = digits.withUTF8 { digits in
            String(unsafeUninitializedCapacity: 36) { text in
                text.initialize(repeating: UInt8(ascii: "-"))
                for (hyphens, part) in [0..<8, 8..<12, 12..<16, 16..<20, 20..<32].enumerated() {
                    for position in part { text[position + hyphens] = digits[position] }
                }
                return 36
            }
        }
    }

    func isIdentifier(ofAtMost length: Int) -> Bool {
        (1...length).contains(utf8.count) && utf8.allSatisfy(\.isIdentifierCharacter)
    }

    /// Whether SQS allows all characters in a message. It excludes U+FFFE, U+FFFF, and the control characters below
    /// U+0020 other than tabs and line ends.
    var isMessageText: Bool {
        var text = self
        return text.withUTF8 { bytes in
            bytes.indices.allSatisfy { index in
                switch bytes[index] {
                case 0x09, 0x0a, 0x0d: true
                case ..<0x20: false
                // Two more bytes follow in valid UTF-8.
                case 0xef: bytes[index + 1] != 0xbf || bytes[index + 2] < 0xbe
                default: true
                }
            }
        }
    }

    var md5: String {
        var text = self
        var hasher = Insecure.MD5()
        text.withUTF8 { hasher.update(bufferPointer: UnsafeRawBufferPointer($0)) }
        return hasher.finalize().hexadecimal
    }
}

extension ByteBuffer {
    var sha256: String {
        var hasher = SHA256()
        withUnsafeReadableBytes { hasher.update(bufferPointer: $0) }
        return hasher.finalize().hexadecimal
    }
}

extension Digest {
    var hexadecimal: String { self.withUnsafeBytes { $0.hexadecimal } }
}

extension [UInt8] {
    /// Parses pairs of lower-case hexadecimal digits.
    init?(hexadecimal text: some Collection<UInt8>) {
        self.init()
        reserveCapacity(text.count / 2)
        var high: UInt8?
        for digit in text {
            let value: UInt8
            switch Unicode.Scalar(digit) {
            case "0"..."9": value = digit - UInt8(ascii: "0")
            case "a"..."f": value = digit - UInt8(ascii: "a") + 10
            default: return nil
            }
            if let first = high.take() { append(first << 4 | value) } else { high = value }
        }
        guard high == nil else { return nil }
    }
}
