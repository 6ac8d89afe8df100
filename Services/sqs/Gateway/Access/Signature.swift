import Crypto
import FlotillaText
import Foundation
import NIOCore
import NIOHTTP1

/// The `Authorization` header of a request, in Amazon's Signature Version 4.
struct Signature {
    /// The part of the header that stays the same from one request to the next.
    final class Credential {
        /// Without these headers, a recorded request could be sent to another host, later, or as another action.
        private static let requiredHeaders = ["host", "x-amz-date", "x-amz-target"]

        let keyID: String
        let region: String
        /// The day, the region and the service.
        fileprivate let scope: String
        fileprivate let signedHeaders: [String]

        fileprivate init(_ text: String) throws(SQSError) {
            let words = text.split { $0 == " " || $0 == "," || $0 == "=" }.map(String.init)
            guard words.count == 6, words[0] == algorithm,
                [words[1], words[3], words[5]] == ["Credential", "SignedHeaders", "Signature"],
                case let parts = words[2].split(separator: "/").map(String.init), parts.count == 5,
                parts[2].isIdentifier(ofAtMost: 64), parts[3...] == ["sqs", "aws4_request"]
            else {
                throw SQSError(.incompleteSignature, "The request needs a Signature Version 4 for the service sqs.")
            }
            (keyID, region, scope) = (parts[0], parts[2], parts[1...].joined(separator: "/"))
            signedHeaders = words[4].split(separator: ";").map(String.init)
            guard signedHeaders.count <= 64, Self.requiredHeaders.allSatisfy(signedHeaders.contains) else {
                throw SQSError(.incompleteSignature, "The signature must cover Host, X-Amz-Date and X-Amz-Target.")
            }
        }
    }

    fileprivate static let algorithm = "AWS4-HMAC-SHA256"

    let credential: Credential
    fileprivate let code: [UInt8]
}

/// Checks the signatures of one connection. Its requests have much in common, so it keeps the last results.
struct SignatureChecker {
    private static let ageMax: TimeInterval = 15 * 60

    private var credential: (text: String, value: Signature.Credential)?
    private var key: (secret: String, scope: String, signer: HMAC<SHA256>)?
    private var time: (text: String, value: Date)?
    private var bytes = ByteBuffer()

    mutating func read(_ header: String?) throws(SQSError) -> Signature {
        guard var header else { throw SQSError(.missingAuthenticationToken, "The request must be signed.") }
        let (text, code) = header.withUTF8 { bytes in
            let end = (bytes.lastIndex(of: UInt8(ascii: "=")) ?? -1) + 1
            return (String(bytes: UnsafeBufferPointer(rebasing: bytes[..<end])), [UInt8](hexadecimal: bytes[end...]))
        }
        let value =
            if let credential, credential.text == text { credential.value } else { try Signature.Credential(text) }
        credential = (text, value)
        return Signature(credential: value, code: code ?? [])
    }

    /// Throws unless the request was recently signed with `secret`.
    mutating func verify(
        _ signature: Signature, of request: HTTPRequestHead, body: ByteBuffer, secret: String, at now: Date
    ) throws(SQSError) {
        let (scope, timestamp) = (signature.credential.scope, request.headers.first(name: "x-amz-date") ?? "")
        if time?.text != timestamp { time = Self.date(of: timestamp).map { (timestamp, $0) } }
        guard let time = time?.value, scope.utf8.starts(with: timestamp.utf8.prefix(8)) else {
            throw SQSError(.incompleteSignature, "X-Amz-Date must be a time on the day of the credential.")
        }
        writeCanonicalForm(of: request, headers: signature.credential.signedHeaders, body: body)
        let hash = bytes.sha256
        bytes.clear()
        for line in [Signature.algorithm, timestamp, scope] { write(line, then: "\n") }
        bytes.writeString(hash)
        var signer = signer(for: scope, secret: secret)
        bytes.withUnsafeReadableBytes { signer.update(data: $0) }
        // `MessageAuthenticationCode` compares in constant time.
        guard signer.finalize() == signature.code else {
            throw SQSError(
                .signatureDoesNotMatch,
                "The signature does not match. Check the secret key, and that no proxy changes the Host header.")
        }
        guard abs(now.timeIntervalSince(time)) <= Self.ageMax else {
            throw SQSError(.requestExpired, "The request's time \(timestamp) is more than 15 minutes from \(now).")
        }
    }

    private mutating func signer(for scope: String, secret: String) -> HMAC<SHA256> {
        if let key, key.secret == secret, key.scope == scope { return key.signer }
        let signer = HMAC<SHA256>(
            key: scope.split(separator: "/").reduce(SymmetricKey(data: Array("AWS4\(secret)".utf8))) {
                SymmetricKey(data: HMAC<SHA256>.authenticationCode(for: Array($1.utf8), using: $0))
            })
        key = (secret, scope, signer)
        return signer
    }

    /// Writes the method, the path, the query, the signed headers, their names and the body's hash, as lines.
    private mutating func writeCanonicalForm(of request: HTTPRequestHead, headers names: [String], body: ByteBuffer) {
        bytes.clear()
        write(request.method.rawValue, then: "\n")
        write(request.uri == "/" ? "/\n" : Self.canonicalPathAndQuery(of: request.uri), then: "\n")
        for name in names {
            write(name, then: ":")
            let values = request.headers[name]
            for (position, value) in values.enumerated() {
                let hasSpaces = value.utf8.contains(UInt8(ascii: " "))
                bytes.writeString(hasSpaces ? value.split(separator: " ").joined(separator: " ") : value)
                if position < values.count - 1 { bytes.writeString(",") }
            }
            bytes.writeString("\n")
        }
        bytes.writeString("\n")
        for (position, name) in names.enumerated() { write(name, then: position < names.count - 1 ? ";" : "\n") }
        bytes.writeString(body.sha256)
    }

    private mutating func write(_ text: String, then separator: Unicode.Scalar) {
        bytes.writeString(text)
        bytes.writeInteger(UInt8(ascii: separator))
    }

    private static func canonicalPathAndQuery(of uri: String) -> String {
        let path = uri.utf8.prefix { $0 != UInt8(ascii: "?") }
        let escaped = path.map {
            $0.isIdentifierCharacter || "/.~".utf8.contains($0) ? String(Unicode.Scalar($0)) : "%" + $0.hexadecimal
        }
        let query = uri.utf8.dropFirst(path.count + 1).split(separator: UInt8(ascii: "&")).map(String.init(bytes:))
        return escaped.joined() + "\n" + query.sorted().joined(separator: "&")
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
