import NIOCore

/// The limits of a request.
struct RequestLimits: Sendable {
    static let jsonMessages = 10_000
    /// A parser takes a hundred times the memory for a value that its text may have.
    static let jsonValues = 200_000
    static let depth = 32
    /// For each command or query.
    static let time = TimeAmount.seconds(7)

    let bytes: Int
    /// For each list of a transaction.
    let operations: Int

    /// The defaults are etcd's.
    init(bytes: Int? = nil, operations: Int? = nil) {
        (self.bytes, self.operations) = (bytes ?? 1_536 << 10, operations ?? 128)
    }

    /// Above this length, etcd refuses a request unread, and with another error.
    var messageBytes: Int { bytes + 512 << 10 }
    var jsonBytes: Int { 2 * messageBytes }

    static var tooDeep: EtcdError {
        EtcdError(.invalidArgument, "the request has more than \(depth) levels of nesting")
    }

    func check(jsonByteCount: Int) throws {
        guard jsonByteCount > jsonBytes else { return }
        throw EtcdError(.resourceExhausted, "the body has more than \(jsonBytes) bytes")
    }

    /// - Parameter byteCount: the length of a request as protobuf.
    func check(byteCount: Int) throws {
        guard byteCount > bytes else { return }
        guard byteCount > messageBytes else { throw EtcdError.requestTooLarge }
        throw EtcdError(.resourceExhausted, "grpc: received message larger than max (\(byteCount) vs. \(messageBytes))")
    }
}
