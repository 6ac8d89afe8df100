/// Creates the errors that a type's `init(from:)` can catch. The functions are not inlined, so that the decoding
/// functions reserve no stack space for them.
extension ValueSource {
    /// Returns the error for an item at offset `start` that is not of the kind that `type` needs.
    @inline(never)
    func mismatch(_ type: any Any.Type, _ expected: ItemKind, at start: Int) -> any Error {
        mismatch(type, expected: expected.words, at: start)
    }

    @inline(never)
    func mismatch(_ type: any Any.Type, expected: String, at start: Int) -> any Error {
        guard start < bytes.count else { return corruption("nothing is left", at: start) }
        let found =
            switch ItemKind(of: bytes[start]) {
            case .simple where bytes[start] == ItemKind.null: "nil"
            case .simple where bytes[start] < ItemKind.null: "a truth value"
            case let kind: kind.words
            }
        return error("expected \(expected), found \(found)", at: start) {
            isNull(at: start) ? .valueNotFound(type, $0) : .typeMismatch(type, $0)
        }
    }

    @inline(never)
    func corruption(_ message: String, at start: Int) -> any Error {
        error(message, at: start, DecodingError.dataCorrupted)
    }

    @inline(never)
    func error(_ message: String, at start: Int, _ kind: (DecodingError.Context) -> DecodingError) -> any Error {
        let context = DecodingError.Context(codingPath: codingPath(to: start), debugDescription: message)
        return followsContract() ? kind(context) : DecodingError.dataCorrupted(context)
    }
}
