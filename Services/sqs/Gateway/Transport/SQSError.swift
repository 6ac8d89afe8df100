import Flotilla
import NIOHTTP1

/// An error in the form in which Amazon reports it.
struct SQSError: Error {
    struct Kind: Equatable {
        /// The name in the body.
        let type: String
        /// The name in the header `x-amzn-query-error` and in the entries of a batch.
        let code: String
        let status: HTTPResponseStatus

        private init(_ type: String, code: String? = nil, _ status: HTTPResponseStatus = .badRequest) {
            (self.type, self.code, self.status) = (type, code ?? type, status)
        }

        private init(prefixed type: String) { self.init(type, code: "AWS.SimpleQueueService." + type) }

        static let accessDenied = Kind("AccessDeniedException", code: "AccessDenied", .forbidden)
        static let batchEntryIdsNotDistinct = Kind(prefixed: "BatchEntryIdsNotDistinct")
        static let batchRequestTooLong = Kind(prefixed: "BatchRequestTooLong")
        static let emptyBatchRequest = Kind(prefixed: "EmptyBatchRequest")
        static let incompleteSignature = Kind("IncompleteSignature")
        static let internalFailure = Kind("InternalFailure", .internalServerError)
        static let invalidAction = Kind("InvalidAction")
        static let invalidAttributeName = Kind("InvalidAttributeName")
        static let invalidAttributeValue = Kind("InvalidAttributeValue")
        static let invalidBatchEntryId = Kind(prefixed: "InvalidBatchEntryId")
        static let invalidClientTokenId = Kind("InvalidClientTokenId", .forbidden)
        static let invalidMessageContents = Kind("InvalidMessageContents")
        static let invalidParameterValue = Kind("InvalidParameterValueException", code: "InvalidParameterValue")
        static let missingAuthenticationToken = Kind("MissingAuthenticationToken", .forbidden)
        static let missingParameter = Kind("MissingRequiredParameterException", code: "MissingParameter")
        static let overLimit = Kind("OverLimit")
        static let queueDoesNotExist = Kind("QueueDoesNotExist", code: "AWS.SimpleQueueService.NonExistentQueue")
        static let queueNameExists = Kind("QueueNameExists", code: "QueueAlreadyExists")
        static let receiptHandleIsInvalid = Kind("ReceiptHandleIsInvalid")
        static let requestExpired = Kind("RequestExpired")
        static let resourceNotFound = Kind("ResourceNotFoundException")
        static let serialization = Kind("SerializationException", code: "MalformedInput")
        static let serviceUnavailable = Kind("ServiceUnavailable", .serviceUnavailable)
        static let signatureDoesNotMatch = Kind("SignatureDoesNotMatch", .forbidden)
        static let tooManyEntriesInBatchRequest = Kind(prefixed: "TooManyEntriesInBatchRequest")
        static let unsupportedOperation = Kind(prefixed: "UnsupportedOperation")
    }

    static let queueDoesNotExist = SQSError(.queueDoesNotExist, "The specified queue does not exist.")

    let kind: Kind
    let message: String

    init(_ kind: Kind, _ message: String) { (self.kind, self.message) = (kind, message) }

    init(invalid parameter: String, _ value: some CustomStringConvertible, reason: String) {
        self.init(
            .invalidParameterValue,
            "Value \(quoting: value.description) for parameter \(parameter) is invalid. Reason: \(reason)")
    }

    init(missing parameter: String) {
        self.init(.missingParameter, "The request must contain the parameter \(parameter).")
    }

    /// Converts any error. A failure that may be temporary gets the status 503, which SDKs retry.
    init(_ error: any Error) {
        switch error {
        case let error as SQSError: self = error
        case let error as FlotillaError:
            switch error.code {
            case .forbidden: self.init(.accessDenied, error.message)
            case .unsupported: self.init(.unsupportedOperation, error.message)
            case .tooLarge, .invalidArgument: self.init(.invalidParameterValue, error.message)
            default: self.init(.serviceUnavailable, error.description)
            }
        default: self.init(.internalFailure, "\(error)")
        }
    }

    var isSendersFault: Bool { kind.status.code < 500 }
    var queryError: String { kind.code + (isSendersFault ? ";Sender" : ";Receiver") }
    var json: JSON { ["__type": .text("com.amazonaws.sqs#" + kind.type), "message": .text(message)] }
}

extension DefaultStringInterpolation {
    /// Appends a client's text, or its beginning if the text is long.
    mutating func appendInterpolation(quoting text: String) {
        let beginning = text.unicodeScalars.prefix(300)
        appendLiteral(String(beginning) + (beginning.endIndex < text.endIndex ? "..." : ""))
    }
}
