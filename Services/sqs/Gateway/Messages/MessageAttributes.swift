import Crypto
import Foundation
import NIOCore

/// The typed attributes of a message.
struct MessageAttributes {
    private struct Attribute {
        let name: String
        let type: String
        /// The text, or the Base64 encoding of a binary value.
        let value: String

        var binary: Data? { type.hasPrefix("Binary") ? Data(base64Encoded: value) : nil }
    }

    private var attributes: [Attribute] = []

    init() {}

    /// Reads and validates the attributes of a request.
    init(_ map: Parameters?) throws(SQSError) {
        guard let map, case let names = map.names else { return }
        guard names.count <= 10 else {
            throw SQSError(
                .invalidParameterValue,
                "Number of message attributes [\(names.count)] exceeds the allowed maximum [10].")
        }
        for name in names {
            guard Self.isValid(name: name), !StoredAttribute.isReserved(name) else {
                throw SQSError(
                    .invalidParameterValue,
                    """
                    The message attribute name '\(quoting: name)' is invalid. A name has up to 256 letters, digits, \
                    hyphens, underscores and single inner periods, and must not begin with 'AWS.' or 'Amazon.'.
                    """)
            }
            attributes.append(try Self.attribute(name, from: try map.object(name)))
        }
    }

    /// Returns the attributes of a stored message whose names satisfy `isWanted`.
    init(stored: [String: String], where isWanted: (String) -> Bool) {
        for (name, value) in stored where !StoredAttribute.isReserved(name) && isWanted(name) {
            let type = stored[StoredAttribute.typePrefix + name] ?? "String"
            let isReadable = !type.hasPrefix("Binary") || Data(base64Encoded: value) != nil
            attributes.append(Attribute(name: name, type: isReadable ? type : "String", value: value))
        }
    }

    private static func isValid(name: String) -> Bool {
        name.utf8.count <= 256
            && name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
                .allSatisfy { !$0.isEmpty && $0.allSatisfy(\.isIdentifierCharacter) }
    }

    private static func attribute(_ name: String, from fields: Parameters?) throws(SQSError) -> Attribute {
        func failure(_ problem: String) -> SQSError {
            SQSError(.invalidParameterValue, "The message attribute '\(name)' \(problem).")
        }
        let type = try fields?.text("DataType") ?? ""
        let base = String(bytes: type.utf8.prefix { $0 != UInt8(ascii: ".") })
        guard ["String", "Number", "Binary"].contains(base), type.utf8.count <= 256, type.isMessageText else {
            throw failure(
                "has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String"
            )
        }
        guard let value = try fields?.text(base == "Binary" ? "BinaryValue" : "StringValue"), !value.isEmpty else {
            throw failure("must contain non-empty message attribute value for message attribute type '\(type)'")
        }
        let attribute = Attribute(name: name, type: type, value: value)
        switch base {
        case "Binary" where attribute.binary == nil: throw failure("is not valid Base64")
        case "Number" where Double(value) == nil || !value.allSatisfy({ "0123456789+-.eE".contains($0) }):
            throw failure("is not a number")
        case "String" where !value.isMessageText: throw failure("contains invalid characters")
        default: return attribute
        }
    }

    /// The size that counts towards a queue's `MaximumMessageSize`.
    var size: Int {
        attributes.reduce(0) {
            $0 + $1.name.utf8.count + $1.type.utf8.count + ($1.binary?.count ?? $1.value.utf8.count)
        }
    }

    /// The attributes as a queue stores them. A worker in Swift sees a `String` attribute as it was sent.
    var stored: [String: String] {
        var stored: [String: String] = [:]
        for attribute in attributes {
            stored[attribute.name] = attribute.value
            if attribute.type != "String" { stored[StoredAttribute.typePrefix + attribute.name] = attribute.type }
        }
        return stored
    }

    mutating func set(_ name: String, to text: String) {
        attributes.removeAll { $0.name == name }
        attributes.append(Attribute(name: name, type: "String", value: text))
    }

    var json: JSON? {
        guard !attributes.isEmpty else { return nil }
        return .object(
            attributes.map {
                (
                    $0.name,
                    ["DataType": .text($0.type), $0.binary == nil ? "StringValue" : "BinaryValue": .text($0.value)]
                )
            })
    }

    /// The sum that SDKs compare with their own, as defined in Amazon's developer guide.
    var md5: JSON? {
        guard !attributes.isEmpty else { return nil }
        var bytes = ByteBuffer()
        func write(_ field: some Collection<UInt8>) {
            bytes.writeInteger(UInt32(clamping: field.count))
            bytes.writeBytes(field)
        }
        for attribute in attributes.sorted(by: { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }) {
            write(attribute.name.utf8)
            write(attribute.type.utf8)
            let binary = attribute.binary
            bytes.writeInteger(UInt8(binary == nil ? 1 : 2))
            if let binary { write(binary) } else { write(attribute.value.utf8) }
        }
        return .text(bytes.withUnsafeReadableBytes { Insecure.MD5.hash(data: $0) }.hexadecimal)
    }
}

/// The names of the attributes in which a queue stores what only SQS defines. Clients cannot set these names.
enum StoredAttribute {
    static let typePrefix = "AWS.Type."
    static let traceHeader = "AWS.TraceHeader"
    static let deduplicationID = "AWS.MessageDeduplicationId"
    /// The group of a message in a standard queue, which imposes no order.
    static let groupID = "AWS.MessageGroupId"

    // A dead letter keeps these values from its original queue.
    static let sourceQueue = "AWS.SourceQueue"
    static let messageID = "AWS.MessageId"
    static let sentAt = "AWS.SentTimestamp"
    static let receiveCount = "AWS.ReceiveCount"

    static func isReserved(_ name: String) -> Bool {
        let name = name.lowercased()
        return name.hasPrefix("aws.") || name.hasPrefix("amazon.")
    }
}
