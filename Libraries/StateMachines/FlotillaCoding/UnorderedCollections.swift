import HashTreeCollections

/// A collection that `Codable` encodes in hash order, which differs between processes. The encoder sorts the elements
/// of such a collection to make the encoding deterministic.
protocol Unordered {
    static var kindOfList: OpenContainer.Kind { get }
}

extension Unordered where Self: Encodable {
    /// Encodes the collection directly into the encoder of a wrapper type, and makes sure that the elements are sorted.
    fileprivate func encodeInPlace(to encoder: any Encoder) throws {
        // Record the collection's type, so that the writer sorts the elements. The writer otherwise knows only the
        // wrapper's type, and cannot tell a set's calls from an array's calls.
        if let encoder = encoder as? ValueEncoder, encoder.writer.containers[encoder.place].kind == .nothing {
            encoder.writer.containers[encoder.place].type = Self.self
        }
        // This call is not recursive: in this generic context, it resolves to the standard library's `encode(to:)`.
        try encode(to: encoder)
    }
}

extension Set: Unordered {
    static var kindOfList: OpenContainer.Kind { .set }
}

extension Set where Element: Encodable {
    /// Encodes the set as the standard library does, except that Flotilla's encoder sorts the elements. A type that
    /// forwards its own `encode(to:)` to a set therefore writes the same bytes in every process.
    @_documentation(visibility: internal)
    public func encode(to encoder: any Encoder) throws { try encodeInPlace(to: encoder) }
}

/// The standard library encodes a dictionary as a list of pairs only if its keys are neither strings nor integers.
/// Other dictionaries are encoded as maps, which are always sorted.
extension Dictionary: Unordered {
    static var kindOfList: OpenContainer.Kind { .pairs }
}

extension Dictionary where Key: Encodable, Value: Encodable {
    /// Encodes the dictionary as the standard library does, except that Flotilla's encoder sorts the pairs. A type that
    /// forwards its own `encode(to:)` to a dictionary therefore writes the same bytes in every process.
    @_documentation(visibility: internal)
    public func encode(to encoder: any Encoder) throws { try encodeInPlace(to: encoder) }
}

extension TreeSet: Unordered {
    static var kindOfList: OpenContainer.Kind { .set }
}

extension TreeDictionary: Unordered {
    static var kindOfList: OpenContainer.Kind { .pairs }
}
