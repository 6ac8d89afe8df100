import Flotilla

/// The gRPC status code and message of a failed call. Messages that begin with `etcdserver: ` must match etcd exactly,
/// because clients compare them.
struct EtcdError: Error, Equatable {
    enum Code: Int {
        case canceled = 1
        case unknown = 2
        case invalidArgument = 3
        case deadlineExceeded = 4
        case notFound = 5
        case permissionDenied = 7
        case resourceExhausted = 8
        case failedPrecondition = 9
        case outOfRange = 11
        case unimplemented = 12
        case internalError = 13
        case unavailable = 14

        var httpStatus: Int {
            switch self {
            case .canceled: 408
            case .invalidArgument, .outOfRange: 400
            case .notFound: 404
            case .permissionDenied: 403
            case .resourceExhausted: 429
            case .failedPrecondition: 412
            case .unimplemented: 501
            case .unknown, .internalError: 500
            case .deadlineExceeded: 504
            case .unavailable: 503
            }
        }
    }

    let code: Code
    let message: String

    init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }
    private init(_ code: Code, etcd text: String) { self.init(code, "etcdserver: " + text) }

    static let canceled = Self(.canceled, "context canceled")
    static let deadlineExceeded = Self(.deadlineExceeded, "context deadline exceeded")
    static let noRequest = Self(.invalidArgument, "the call has no request")
    static let frozen = Self(.unavailable, "the stream was not read, and blocked other watches on its connection")
    static let sessionExpired = Self(.unknown, "mutex: session is expired")
    static let notElected = Self(.unknown, "election: not leader")
    static let nobodyElected = Self(.unknown, "election: no leader")
    static let noLeadership = Self(.unknown, #""leader" field must be provided"#)
    static let emptyKey = Self(.invalidArgument, etcd: "key is not provided")
    static let keyNotFound = Self(.invalidArgument, etcd: "key not found")
    static let valueProvided = Self(.invalidArgument, etcd: "value is provided")
    static let leaseProvided = Self(.invalidArgument, etcd: "lease is provided")
    static let tooManyOperations = Self(.invalidArgument, etcd: "too many operations in txn request")
    static let duplicateKey = Self(.invalidArgument, etcd: "duplicate key given in txn request")
    static let requestTooLarge = Self(.invalidArgument, etcd: "request is too large")
    static let leaseNotFound = Self(.notFound, etcd: "requested lease not found")
    static let noSpace = Self(.resourceExhausted, etcd: "mvcc: database space exceeded")
    static let tooManyRequests = Self(.resourceExhausted, etcd: "too many requests")
    static let leaseExists = Self(.failedPrecondition, etcd: "lease already exists")
    static let noAuthentication = Self(.failedPrecondition, etcd: "authentication is not enabled")
    static let compacted = Self(.outOfRange, etcd: "mvcc: required revision has been compacted")
    static let futureRevision = Self(.outOfRange, etcd: "mvcc: required revision is a future revision")
    static let leaseTooLong = Self(.outOfRange, etcd: "too large lease TTL")
    static let noLeader = Self(.unavailable, etcd: "no leader")
    /// etcd's timeout error. A write that fails with this error may have taken effect.
    static let timedOut = Self(.unavailable, etcd: "request timed out")
    static let stopped = Self(.unavailable, etcd: "server stopped")
    static let unhealthy = Self(.unavailable, etcd: "unhealthy cluster")

    static func unknown(_ number: Int, for field: String) -> Self {
        Self(.invalidArgument, "\(field): \(number) is not a known value")
    }

    /// Converts any error that a call has thrown to the error that etcd would return.
    init(_ error: any Error) {
        switch error {
        case let error as EtcdError: self = error
        case let refusal as Tree.Refusal: self.init(refusal: refusal)
        case let error as FlotillaError: self.init(failure: error)
        case is CancellationError: self = .canceled
        default: self.init(.internalError, "\(error)")
        }
    }

    private init(refusal: Tree.Refusal) {
        switch refusal.reason {
        case .full: self = .noSpace
        case .compacted: self = .compacted
        case .futureRevision: self = .futureRevision
        case .duplicateKey: self = .duplicateKey
        case .keyNotFound: self = .keyNotFound
        case .leaseNotFound: self = .leaseNotFound
        case .leaseExists: self = .leaseExists
        case .invalid, .tooLarge, .ownerNotFound, .triggerTaken: self.init(.invalidArgument, refusal.message)
        }
    }

    private init(failure: FlotillaError) {
        switch failure.code {
        case .noLeader, .notLeader, .transferring, .unreachable, .unknownServer, .unknownCluster, .deleted:
            self = .noLeader
        case .timeout, .outcomeUnknown, .replyGone, .sessionExpired: self = .timedOut
        case .compacted: self = .compacted
        case .noRoom: self = .noSpace
        case .busy: self = .tooManyRequests
        case .tooLarge: self = .requestTooLarge
        case .halted: self = .unhealthy
        case .shuttingDown: self = .stopped
        default: self.init(.internalError, "the gateway can't use its cluster: \(failure.message)")
        }
    }
}
