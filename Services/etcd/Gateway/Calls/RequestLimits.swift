import NIOCore

/// The limits on the size, complexity and duration of an etcd request.
struct RequestLimits: Sendable {
    static let jsonMessages = 10_000
    /// The maximum number of names and values in a JSON body. A parsed value can need a hundred times as much memory as
    /// its text.
    static let jsonValues = 200_000
    static let depth = 32
    /// The timeout of each command or query that the gateway sends to the store.
    static let time = TimeAmount.seconds(7)

    let bytes: Int
    /// The maximum number of entries in each of a transaction's `compare`, `success` and `failure` lists.
    let operations: Int

    /// Creates the limits. A `nil` argument selects etcd's default.
    init(bytes: Int? = nil, operations: Int? = nil) {
        (self.bytes, self.operations) = (bytes ?? 1_536 << 10, operations ?? 128)
    }

    /// The maximum size of a gRPC message. etcd rejects a larger request without reading it, and with a different error
    /// than a request that only exceeds `bytes`.
    var messageBytes: Int { bytes + 512 << 10 }
    var jsonBytes: Int { 2 * messageBytes }

    static var tooDeep: EtcdError {
        EtcdError(.invalidArgument, "the request has more than \(depth) levels of nesting")
    }

    func check(jsonByteCount: Int) throws {
        guard jsonByteCount > jsonBytes else { return }
        throw EtcdError(.resourceExhausted, "the body has more than \(jsonBytes) bytes")
    }

    /// Throws the same error as etcd if a request is too large.
    ///
    /// - Parameter byteCount: The size of the request in protobuf encoding.
    func check(byteCount: Int) throws {
        guard byteCount > bytes else { return }
        guard byteCount > messageBytes else { throw EtcdError.requestTooLarge }
        throw EtcdError(.resourceExhausted, "grpc: received message larger than max (\(byteCount) vs. \(messageBytes))")
    }
}
