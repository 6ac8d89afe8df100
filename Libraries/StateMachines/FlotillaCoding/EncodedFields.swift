/// The top-level fields of an encoded value, which can be selected and combined without decoding their values.
struct EncodedFields {
    /// The fields in encoded order. `bytes` holds the field's encoded name, followed by its encoded value.
    private var fields: [(name: String, bytes: ArraySlice<UInt8>)] = []

    /// Splits an encoded value into its fields, and throws if the value does not consist of fields.
    init(_ bytes: [UInt8]) throws {
        let offset = CodedValue.mark.count
        try CodedValue.withSource(of: bytes, for: Self.self) { source in
            var start = 0
            let (kind, count) = try source.head(&start)
            guard kind == .map else { throw source.mismatch(Self.self, .map, at: 0) }
            for _ in 0..<count {
                let end = try source.end(of: try source.end(of: start))
                fields.append((try source.text(at: start), bytes[offset + start..<offset + end]))
                start = end
            }
        }
    }

    var names: Set<String> { Set(fields.map(\.name)) }

    /// Returns the encoding of a value that has the fields in `names` and all fields of `others`. No name may occur in
    /// both `names` and `others`.
    func encode(only names: Set<String>, adding others: EncodedFields? = nil) -> [UInt8] {
        let parts = (fields.filter { names.contains($0.name) } + (others?.fields ?? [])).map(\.bytes)
        var head = ScratchList<UInt8>()
        head.append(.map, UInt64(parts.count))
        var bytes = CodedValue.mark
        bytes.reserveCapacity(parts.reduce(bytes.count + head.count) { $0 + $1.count })
        for index in 0..<head.count { bytes.append(head[index]) }
        for part in parts.sorted(by: { $0.lexicographicallyPrecedes($1) }) { bytes += part }
        return bytes
    }
}
