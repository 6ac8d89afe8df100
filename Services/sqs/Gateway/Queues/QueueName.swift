/// The name of an SQS queue.
struct QueueName: Hashable, Comparable, Sendable {
    let text: String
    let isFIFO: Bool

    init?(_ text: String) {
        (self.text, isFIFO) = (text, text.hasSuffix(".fifo"))
        guard isFIFO ? String(text.dropLast(5)).isIdentifier(ofAtMost: 75) : text.isIdentifier(ofAtMost: 80) else {
            return nil
        }
    }

    static func < (left: Self, right: Self) -> Bool { left.text < right.text }
}

/// A queue as a client refers to it.
struct QueueReference: Equatable, Sendable {
    let name: QueueName
    /// The account, or `nil` if the client gave only a name.
    let account: String?

    init(name: QueueName, account: String?) { (self.name, self.account) = (name, account) }

    /// Parses `SCHEME://HOST/ACCOUNT/NAME`, or a name. The host is ignored, because each gateway has its own.
    init?(url: String) {
        let parts = url.utf8.split(separator: UInt8(ascii: "/"))
        guard let name = parts.last.flatMap({ QueueName(String(bytes: $0)) }) else { return nil }
        (self.name, account) = (name, parts.dropLast().last.map(String.init(bytes:)))
    }

    /// Parses `arn:PARTITION:sqs:REGION:ACCOUNT:NAME`.
    init?(arn: String) {
        let parts = arn.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard arn.utf8.count <= 256, parts.count == 6, parts[0] == "arn", parts[2] == "sqs",
            let name = QueueName(parts[5])
        else { return nil }
        (self.name, account) = (name, parts[4])
    }
}
