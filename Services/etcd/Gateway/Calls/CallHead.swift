import NIOCore

/// What a client says about a call before its requests.
final class CallHead: Sendable {
    let method: Method
    let start: NIODeadline
    /// `distantFuture` if the client has set none.
    let deadline: NIODeadline
    /// Whether the client wants an error when the cluster has no leader.
    let needsLeader: Bool
    /// The host and port that the client has dialled, as it says.
    let authority: String

    /// - Parameter timeout: the value of `grpc-timeout`.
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

    /// The error that the metrics count, so that they show an outage however clients give up.
    ///
    /// A client cancels a call a moment before its deadline passes here, and some name no deadline. Watches and locks may wait for
    /// ever, so their deadlines say nothing about the store.
    func counted(_ error: EtcdError) -> EtcdError {
        guard error.code == .canceled || error.code == .deadlineExceeded else { return error }
        let patience = min(TimeAmount.seconds(1), TimeAmount.nanoseconds((deadline - start).nanoseconds / 4 * 3))
        return !method.mayWait && NIODeadline.now() - start >= patience ? .deadlineExceeded : .canceled
    }
}
