import NIOCore

/// The metadata of an etcd call, taken from the HTTP headers that precede the call's requests.
final class CallHead: Sendable {
    let method: Method
    let start: NIODeadline
    /// The call's deadline, or `distantFuture` if the client has set no timeout.
    let deadline: NIODeadline
    /// Whether the client wants an error when the cluster has no leader.
    let needsLeader: Bool
    /// The host and port to which the client connected, according to its request headers.
    let authority: String

    /// Creates the metadata from the values of the request headers.
    ///
    /// - Parameter timeout: The value of the `grpc-timeout` header.
    init(
        _ method: Method, timeout: String?, needsLeader: Bool, authority: String, at start: NIODeadline = .now()
    ) throws {
        (self.method, self.needsLeader, self.start) = (method, needsLeader, start)
        self.authority = authority.utf8.count <= 300 ? authority : ""
        deadline = try timeout.map { try Self.deadline(in: $0, from: start) } ?? .distantFuture
    }

    private static func deadline(in text: String, from start: NIODeadline) throws -> NIODeadline {
        let unit: TimeAmount? =
            switch text.utf8.last.map(Unicode.Scalar.init) {
            case "H": .hours(1)
            case "M": .minutes(1)
            case "S": .seconds(1)
            case "m": .milliseconds(1)
            case "u": .microseconds(1)
            case "n": .nanoseconds(1)
            default: nil
            }
        guard let unit, let count = UInt32(Substring(text.utf8.dropLast())) else {
            throw EtcdError(
                .invalidArgument, "grpc-timeout: it must be a number and one of the units H, M, S, m, u and n")
        }
        return Int64(count) > (1 << 61) / unit.nanoseconds ? .distantFuture : start + unit * count
    }

    /// Returns the error under which the metrics count a failed call. A call that a client abandons after a long wait
    /// counts as `deadlineExceeded`, so that the metrics show an outage.
    ///
    /// The reclassification is needed because clients cancel a call just before its deadline passes on the gateway, and
    /// some clients send no deadline. Watches and locks can wait indefinitely on a healthy store, so they always count
    /// as `canceled`.
    func counted(_ error: EtcdError) -> EtcdError {
        guard error.code == .canceled || error.code == .deadlineExceeded else { return error }
        let shortestTimeout = min(TimeAmount.seconds(1), TimeAmount.nanoseconds((deadline - start).nanoseconds / 4 * 3))
        return !method.mayWait && NIODeadline.now() - start >= shortestTimeout ? .deadlineExceeded : .canceled
    }
}
