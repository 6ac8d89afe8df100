/// The location at which decoding failed, stored as the underlying error of a `DecodingError`.
///
/// Only the byte offset is recorded. The path of field names is computed later, and only if the error aborts decoding,
/// because an `init(from:)` may catch many errors.
struct ErrorPlace: Error {
    /// The byte offset of the value that could not be decoded.
    var position: Int
    /// The innermost type that was being decoded.
    var type: (any Any.Type)?
}

extension Error {
    /// Returns this error with an `ErrorPlace` attached, if the error is a `DecodingError`. Keeps a location that a
    /// more deeply nested value has already attached.
    @inline(never)
    func placed(at position: Int, in type: any Any.Type) -> any Error {
        guard let error = self as? DecodingError, let old = error.context else { return self }
        let inner = old.underlyingError as? ErrorPlace
        guard inner?.type == nil else { return self }
        let context = DecodingError.Context(
            codingPath: old.codingPath, debugDescription: old.debugDescription,
            underlyingError: ErrorPlace(position: inner?.position ?? position, type: type))
        return switch error {
        case .typeMismatch(let type, _): DecodingError.typeMismatch(type, context)
        case .valueNotFound(let type, _): DecodingError.valueNotFound(type, context)
        case .keyNotFound(let key, _): DecodingError.keyNotFound(key, context)
        case .dataCorrupted: DecodingError.dataCorrupted(context)
        @unknown default: error
        }
    }
}

extension DecodingError {
    var context: Context? {
        switch self {
        case .typeMismatch(_, let context), .valueNotFound(_, let context), .keyNotFound(_, let context),
            .dataCorrupted(let context):
            context
        @unknown default: nil
        }
    }
}
