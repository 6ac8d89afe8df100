import NIOCore

/// The `Codable` fields that the writer of a snapshot declared, although the snapshot omits them.
///
/// Code that has renamed a field finds one field unknown, and another field absent that the writer never declared. Code
/// that was rolled back also finds unknown fields, but the writer declared all of its absent fields.
package struct DeclaredFields: Equatable, Sendable {
    private static let byteCountMax = 32 << 10

    /// The names of the fields of each type that has absent fields. Types have no names here, because they can be renamed.
    private var types: [Set<String>]
    /// The writer's `droppedFields`.
    private var dropped: Set<String>

    /// Returns `nil` if the names do not fit into a snapshot's metadata.
    package init?(types: some Sequence<Set<String>>, dropped: Set<String>) {
        self.types = Set(types).sorted { $0.sorted().lexicographicallyPrecedes($1.sorted()) }
        self.dropped = dropped
        let bytes = (self.types + [dropped]).reduce(0) { $1.reduce($0 + 4) { $0 + 2 + $1.utf8.count } }
        guard bytes <= Self.byteCountMax else { return nil }
    }

    /// Returns whether the writer had a type with all of these fields, apart from the fields that it has dropped.
    package func hasType(with fields: Set<String>) -> Bool {
        let needed = fields.subtracting(dropped)
        return types.contains { $0.isSuperset(of: needed) }
    }

    package func hasDropped(_ fields: Set<String>) -> Bool { dropped.isSuperset(of: fields) }

    /// Appends the fields with a tag, so that they can be an optional end of a message.
    package func encodeTagged(into buffer: inout ByteBuffer) {
        buffer.write(.declaredFields)
        buffer.writeList([dropped] + types) { $0.writeList($1.sorted()) { $0.writeText($1, limit: Self.byteCountMax) } }
    }

    /// Returns `nil` if the next byte is not the tag of the fields.
    package init?(taggedIn reader: inout WireReader) throws(WireError) {
        guard reader.consumeTag(.declaredFields) else { return nil }
        let limit = Self.byteCountMax
        let lists = try reader.list(limit: limit) { (reader) throws(WireError) in
            Set(try reader.list(limit: limit) { (reader) throws(WireError) in try reader.string(limit: limit) })
        }
        (dropped, types) = (lists.first ?? [], Array(lists.dropFirst()))
    }
}
