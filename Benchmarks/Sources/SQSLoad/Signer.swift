import Crypto
import FlotillaText
import Foundation
import NIOCore

/// Creates HTTP requests with Signature Version 4. All of them have the time at which the signer was created.
struct Signer: Sendable {
    private let host: String
    private let keyID: String
    private let time = ISO8601DateFormatter().string(from: .now).filter { $0 != "-" && $0 != ":" }
    private let scope: String
    private let key: SymmetricKey

    init(host: String, keyID: String, secret: String) {
        (self.host, self.keyID, scope) = (host, keyID, "\(time.prefix(8))/us-east-1/sqs/aws4_request")
        key = scope.split(separator: "/").reduce(SymmetricKey(data: Array("AWS4\(secret)".utf8))) {
            SymmetricKey(data: HMAC<SHA256>.authenticationCode(for: Array($1.utf8), using: $0))
        }
    }

    /// - Parameter members: The members of the JSON object, other than `QueueUrl`.
    func request(_ action: String, _ members: String) -> ByteBuffer {
        func hash(_ text: String) -> String { SHA256.hash(data: Array(text.utf8)).withUnsafeBytes { $0.hexadecimal } }
        let body = #"{"QueueUrl":"http://\#(host)/123456789012/jobs",\#(members)}"#
        let names = "content-type;host;x-amz-date;x-amz-target"
        let headers = [
            "content-type:application/x-amz-json-1.0", "host:\(host)", "x-amz-date:\(time)",
            "x-amz-target:AmazonSQS.\(action)",
        ]
        let canonical = "POST\n/\n\n\(headers.joined(separator: "\n"))\n\n\(names)\n\(hash(body))"
        let signature = HMAC<SHA256>.authenticationCode(
            for: Array("AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(hash(canonical))".utf8), using: key
        ).withUnsafeBytes { $0.hexadecimal }
        let authorization =
            "AWS4-HMAC-SHA256 Credential=\(keyID)/\(scope), SignedHeaders=\(names), Signature=\(signature)"
        let lines =
            ["POST / HTTP/1.1", "authorization:\(authorization)", "content-length:\(body.utf8.count)"] + headers
        return ByteBuffer(string: lines.joined(separator: "\r\n") + "\r\n\r\n" + body)
    }
}
