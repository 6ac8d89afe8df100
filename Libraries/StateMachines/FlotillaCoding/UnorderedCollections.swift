import HashTreeCollections

/// What `Codable` writes in the order in which it happens to be in memory, which differs from process to process.
protocol Unordered {
    static var kindOfList: OpenContainer.Kind { get }
}

extension Unordered where Self: Encodable {
    /// Writes the collection in the place of the type that wraps it.
    fileprivate func encodeInPlace(to encoder: any Encoder) throws {
        // The writer knows only the type of the wrapper, and a set calls an encoder exactly as an array does.
        if let encoder = encoder as? ValueEncoder, encoder.writer.containers[encoder.place].kind == .nothing {
            encoder.writer.containers[encoder.place].type = Self.self
        }
        // This is the method of the standard library.
        try encode(to: encoder)
    }
}

extension Set: Unordered {
    static var kindOfList: OpenContainer.Kind { .set }
}

extension Set where Element: Encodable {
    /// Encodes the set as the standard library does. If a wrapper calls this for Flotilla's encoder, the elements are
    /// sorted, so that every process writes the same bytes.
    @_documentation(visibility: internal)
    public func encode(to encoder: any Encoder) throws { try encodeInPlace(to: encoder) }
}

/// A dictionary is a list only if its keys are neither texts nor numbers. Otherwise it is written as fields.
extension Dictionary: Unordered {
    static var kindOfList: OpenContainer.Kind { .pairs }
}

extension Dictionary where Key: Encodable, Value: Encodable {
    /// Encodes the dictionary as the standard library does. If a wrapper calls this for Flotilla's encoder, the pairs
    /// are sorted, so that every process writes the same bytes.
    @_documentation(visibility: internal)
    public func encode(to encoder: any Encoder) throws { try encodeInPlace(to: encoder) }
}

extension TreeSet: Unordered {
    static var kindOfList: OpenContainer.Kind { .set }
}

extension TreeDictionary: Unordered {
    static var kindOfList: OpenContainer.Kind { .pairs }
}
