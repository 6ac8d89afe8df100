import Crypto
import FlotillaText
import Foundation
import HTTPTypes
import NIOCore

/// The `Authorization` header of a request, in Amazon's Signature Version 4.
struct Signature {
    /// The key that signs one day's requests. Deriving it takes four HMACs, so a connection keeps its last key.
    struct SigningKey: Sendable {
        fileprivate let secret: String
        fileprivate let scope: String
        fileprivate let key: SymmetricKey
    }

    private static let algorithm = "AWS4-HMAC-SHA256"
    private static let ageMax: TimeInterval = 15 * 60
    /// Without these headers, a recorded request could be sent to another host, at another time, or as another action.
    private static let requiredHeaders = ["host", "x-amz-date", "x-amz-target"]

    let keyID: String
    let region: String
    /// The day, the region and the service.
    private let scope: String
    private let signedHeaders: String
    private let digits: String

    init(_ header: String?) throws(SQSError) {
        guard let header else { throw SQSError(.missingAuthenticationToken, "The request must be signed.") }
        let words = header.utf8.split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: ",") }
        func value(after name: String) -> Substring.UTF8View? {
            words.first { $0.starts(with: name.utf8) }?.dropFirst(name.utf8.count)
        }
        guard words.first?.elementsEqual(Self.algorithm.utf8) == true, let credential = value(after: "Credential="),
            let names = value(after: "SignedHeaders="), let digits = value(after: "Signature="),
            case let parts = credential.split(separator: UInt8(ascii: "/")).map(String.init(bytes:)), parts.count == 5,
            parts[2].isIdentifier(ofAtMost: 64), parts[3] == "sqs", parts[4] == "aws4_request"
        else { throw SQSError(.incompleteSignature, "The request needs a Signature Version 4 for the service sqs.") }
        (keyID, region, scope) = (parts[0], parts[2], parts[1...].joined(separator: "/"))
        (signedHeaders, self.digits) = (String(bytes: names), String(bytes: digits))
    }

    /// Throws unless the request was recently signed with `secret`.
    func verify(
        _ request: HTTPRequest, body: ByteBuffer, secret: String, at now: Date, lastKey: inout SigningKey?
    ) throws(SQSError) {
        let names = signedHeaders.utf8.split(separator: UInt8(ascii: ";")).map(String.init(bytes:))
        guard Self.requiredHeaders.allSatisfy(names.contains), let timestamp = request.values(of: "x-amz-date").first,
            let time = Self.date(of: timestamp), scope.utf8.starts(with: timestamp.utf8.prefix(8))
        else {
            throw SQSError(.incompleteSignature, "The signature must cover Host, X-Amz-Target and a valid X-Amz-Date.")
        }
        let canonical = Self.canonicalForm(of: request, headers: names) + "\n\(signedHeaders)\n"
        let bodyHash = body.withUnsafeReadableBytes { SHA256.hash(data: $0) }.hexadecimal
        let requestHash = SHA256.hash(data: Array((canonical + bodyHash).utf8)).hexadecimal
        let key = lastKey.flatMap { $0.secret == secret && $0.scope == scope ? $0 : nil } ?? signingKey(from: secret)
        lastKey = key
        let expected = HMAC<SHA256>.authenticationCode(
            for: Array("\(Self.algorithm)\n\(timestamp)\n\(scope)\n\(requestHash)".utf8), using: key.key)
        // `MessageAuthenticationCode` compares in constant time.
        guard let given = [UInt8](hexadecimal: digits), expected == given else {
            throw SQSError(
                .signatureDoesNotMatch,
                "The signature does not match. Check the secret key, and that no proxy changes the Host header.")
        }
        guard abs(now.timeIntervalSince(time)) <= Self.ageMax else {
            throw SQSError(.requestExpired, "The request's time \(timestamp) is more than 15 minutes from \(now).")
        }
    }

    private func signingKey(from secret: String) -> SigningKey {
        let key = scope.utf8.split(separator: UInt8(ascii: "/")).reduce(SymmetricKey(data: Array("AWS4\(secret)".utf8)))
        {
            SymmetricKey(data: HMAC<SHA256>.authenticationCode(for: Array($1), using: $0))
        }
        return SigningKey(secret: secret, scope: scope, key: key)
    }

    /// Returns the method, the path, the query and the signed headers, with a line for each.
    private static func canonicalForm(of request: HTTPRequest, headers names: [String]) -> String {
        let target = (request.path ?? "/").utf8
        let path = target.prefix { $0 != UInt8(ascii: "?") }
        var text = request.method.rawValue + "\n"
        for byte in path {
            let isPlain = byte.isIdentifierCharacter || "/.~".utf8.contains(byte)
            text += isPlain ? String(Unicode.Scalar(byte)) : "%" + byte.hexadecimal
        }
        let query = target.dropFirst(path.count + 1).split(separator: UInt8(ascii: "&")).map(String.init(bytes:))
        text += "\n" + query.sorted().joined(separator: "&") + "\n"
        for name in names {
            let values = request.values(of: name).map {
                $0.utf8.contains(UInt8(ascii: " ")) ? $0.split(separator: " ").joined(separator: " ") : $0
            }
            text += name + ":" + values.joined(separator: ",") + "\n"
        }
        return text
    }

    /// Parses a time such as `20270110T120000Z`.
    private static func date(of timestamp: String) -> Date? {
        let bytes = Array(timestamp.utf8)
        guard bytes.count == 16, bytes[8] == UInt8(ascii: "T"), bytes[15] == UInt8(ascii: "Z") else { return nil }
        let numbers = [0..<4, 4..<6, 6..<8, 9..<11, 11..<13, 13..<15].compactMap { Int32(String(bytes: bytes[$0])) }
        guard numbers.count == 6 else { return nil }
        var parts = tm()
        (parts.tm_year, parts.tm_mon, parts.tm_mday) = (numbers[0] - 1900, numbers[1] - 1, numbers[2])
        (parts.tm_hour, parts.tm_min, parts.tm_sec) = (numbers[3], numbers[4], numbers[5])
        return Date(timeIntervalSince1970: TimeInterval(timegm(&parts)))
    }
}

extension HTTPRequest {
    /// Returns the values of the header with a lower-case name.
    func values(of name: String) -> [String] {
        guard name != "host" else { return [authority ?? ""] }
        return headerFields.compactMap { $0.name.canonicalName == name ? $0.value : nil }
    }
}
