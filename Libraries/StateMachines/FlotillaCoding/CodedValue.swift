import FlotillaMachine
import FlotillaWire
import NIOCore

/// Encodes and decodes `Codable` values in the CBOR format that Flotilla uses on the network, in logs and in snapshots.
enum CodedValue {
    /// The self-described CBOR tag (RFC 8949, section 3.4.6), which starts every encoded value. A handwritten codec is
    /// unlikely to start with these bytes, so the two kinds of encoding are not mistaken for each other.
    private static let tag: UInt64 = 55_799
    /// The encoding of the self-described CBOR tag, with which every encoded value starts.
    static let mark: [UInt8] = [0xd9, 0xd9, 0xf7]

    /// Encodes `value` and calls `show` with the encoded bytes, which are valid only during that call.
    @inline(__always)
    static func write<Outcome>(
        _ value: some Encodable, _ show: (UnsafeRawBufferPointer) -> Outcome
    ) throws -> Outcome {
        try ThreadSpares.use { spares in
            let writer = spares.takeWriter()
            writer.bytes.append(.tag, tag)
            do { try writer.append(value, depth: 0, at: .top) } catch {
                spares.keep(consume writer)
                throw error
            }
            let outcome = show(UnsafeRawBufferPointer(writer.bytes.values))
            spares.keep(consume writer)
            return outcome
        }
    }

    /// Appends the encoding of `value` to a buffer, or a marker that every decoder rejects if the value cannot be
    /// encoded.
    @_specialize(where Value == Bool) @_specialize(where Value == Int) @_specialize(where Value == String)
    static func append<Value: Encodable>(_ value: Value, to buffer: inout ByteBuffer) {
        do {
            let fits = try write(value) { bytes -> Bool in
                guard buffer.writerIndex + bytes.count <= Int(UInt32.max) else { return false }
                buffer.writeRaw(bytes)
                return true
            }
            guard fits else { throw UnwritableValue(reason: "\(Value.self) does not fit into a buffer of 4 GiB") }
        } catch {
            EncodingFailures.report(error)
            buffer.writeBytes(mark + [ItemKind.undefined])
        }
    }

    /// Returns whether the next value of `reader` is a null, provided that the value is well-formed.
    static func isNull(in reader: borrowing WireReader) -> Bool {
        reader.withUnreadBytes { $0.count > mark.count && $0[mark.count] == ItemKind.null }
    }

    /// Decodes one value from `reader`, and advances the reader past the value.
    ///
    /// - Parameter strictly: Whether to throw if the encoding has a field or an element that `Value` does not decode.
    @_specialize(where Value == Bool) @_specialize(where Value == Int) @_specialize(where Value == String)
    static func read<Value: Codable>(
        from reader: inout WireReader, strictly: Bool
    ) throws(WireError) -> Value {
        var length = 0
        let rules = reader.rules
        let unknown = reader.unknownFields
        let value = try reader.withUnreadBytes { (bytes) throws(WireError) in
            try read(Value.self, from: bytes, strictly: strictly, unknown, by: rules, length: &length)
        }
        try reader.skip(length)
        return value
    }

    /// Decodes a value that fills all of `bytes`, and skips unknown fields.
    static func read<Value: Codable>(_ type: Value.Type, from bytes: [UInt8]) throws -> Value {
        try withSource(of: bytes, for: type, countsUnread: false) { source in
            do { return try source.value(type, at: 0) } catch { throw source.explain(error, reading: type) }
        }
    }

    /// Checks that `bytes` contain exactly one encoded value, and calls `body` with a source for that value.
    static func withSource<Outcome>(
        of bytes: [UInt8], for type: any Any.Type, countsUnread: Bool = true, _ body: (ValueSource) throws -> Outcome
    ) throws -> Outcome {
        try bytes.withUnsafeBytes { bytes in
            let source = try open(bytes, for: type, countsUnread: countsUnread)
            defer { source.close() }
            let excess = bytes.count - mark.count - source.bytes.count
            guard excess == 0 else { throw WireError(.malformed, "\(excess) bytes behind the value") }
            return try body(source)
        }
    }

    /// Decodes the value at the start of `bytes`.
    ///
    /// - Parameter length: Receives the encoded length of the value. Returning a tuple would be slow, because the
    ///   runtime would look up the generic tuple's type metadata on every call.
    @inline(__always)
    private static func read<Value: Codable>(
        _ type: Value.Type, from bytes: UnsafeRawBufferPointer, strictly: Bool, _ unknown: WireReader.UnknownFields,
        by rules: DecodingRules, length: inout Int
    ) throws(WireError) -> Value {
        let source = try open(
            bytes, for: type, countsUnread: strictly || unknown != .skipped, by: rules)
        length = mark.count + source.bytes.count
        defer { source.close() }
        do {
            let value = try source.value(type, at: 0)
            if rules == .both, source.hasAppliedRules {
                try requireSameBelowLevel4(value, in: bytes, strictly: strictly)
            }
            guard source.unread > 0 else { return value }
            if strictly { throw refusal(ofCommand: value, in: source) }
            try handleUnread(in: source, of: value, unknown)
            return value
        } catch { throw source.explain(error, reading: type) }
    }

    @inline(never)
    private static func requireSameBelowLevel4<Value: Codable>(
        _ value: Value, in bytes: UnsafeRawBufferPointer, strictly: Bool
    ) throws(WireError) {
        var length = 0
        let old = try read(Value.self, from: bytes, strictly: strictly, .skipped, by: .belowLevel4, length: &length)
        guard ValueDifference.first(between: value, and: old) == nil else {
            throw WireError(.version, "\(Value.self) has another value below format level 4")
        }
    }

    @inline(__always)
    private static func open(
        _ bytes: UnsafeRawBufferPointer, for type: any Any.Type, countsUnread: Bool, by rules: DecodingRules = .current
    ) throws(WireError) -> ValueSource {
        guard bytes.count >= mark.count, bytes[0] == 0xd9, bytes.number(at: 1, size: 2) == tag else {
            throw WireError(.malformed, "\(type) can't be read: another codec than Codable wrote the bytes")
        }
        let rest = UnsafeRawBufferPointer(rebasing: bytes[mark.count...])
        guard rest.first != ItemKind.undefined else { throw unwritten(type) }
        var check = ItemCheck(rest)
        let end = try check.end(of: 0)
        return ValueSource(
            UnsafeRawBufferPointer(rebasing: rest[..<end]), unread: countsUnread ? check.partCount : nil, rules: rules)
    }

    @inline(never)
    private static func unwritten(_ type: any Any.Type) -> WireError {
        WireError(
            .malformed,
            "\(type) could not be encoded: it has an Int128 or a UInt128, it \(ValueWriter.tooDeep), or its encode(to:) throws"
        )
    }

    /// Returns the error for a command whose encoding has fields or elements that the command's type has not decoded.
    ///
    /// A constant field, which the type encodes but never decodes, is allowed in a query but is an error in a command.
    /// Stored logs may contain such commands, which were skipped if no leader had validated them, and a log replay must
    /// give the same result.
    @inline(never)
    private static func refusal<Value: Codable>(ofCommand value: Value, in source: ValueSource) -> WireError {
        let unknown = unknownParts(in: source, of: value, except: [])
        guard unknown.isEmpty, let constant = source.unreadParts().first else {
            return ValueSource.explain(unknown, of: Value.self)
        }
        return WireError(
            .malformed,
            "\(Value.self) encodes \(constant.description) but never decodes it. "
                + "Make a `let` with a value a computed property, or omit it from CodingKeys")
    }

    /// Handles fields and elements that `Value` has not decoded. Throws if `unknown` is `.refused`. Otherwise, records
    /// the fields in `LostFields.current` if a snapshot is being restored.
    @inline(never)
    static func handleUnread<Value: Codable>(
        in source: ValueSource, of value: Value, _ unknown: WireReader.UnknownFields
    ) throws {
        let lost = LostFields.current
        guard unknown == .refused || lost != nil else { return }
        let parts = unknownParts(in: source, of: value, except: lost?.dropped ?? [])
        if unknown == .refused, !parts.isEmpty { throw ValueSource.explain(parts, of: Value.self) }
        guard let lost, !parts.isEmpty else { return }
        for part in parts { lost.add(part.name, description: part.description) }
        lost.add(uncoded: source.uncodedProperties(of: Value.self).intersection(parts.map(\.name)))
    }

    /// Returns the fields and elements in `source` that the type of `value` neither decodes nor encodes, except for the
    /// names in `dropped`.
    static func unknownParts(
        in source: ValueSource, of value: some Codable, except dropped: Set<String>
    ) -> [ValueSource.UnreadPart] {
        guard !source.unreadParts(except: dropped).isEmpty else { return [] }
        return source.unreadParts(except: dropped.union(LostFields.ignoring { namesOnlyWritten(by: value) }))
    }

    /// Returns the names of the fields that `Value` encodes but never decodes, such as constants. These fields are not
    /// reported as unknown.
    private static func namesOnlyWritten<Value: Codable>(by value: Value) -> [String] {
        // If the value cannot be encoded and decoded again, assume that it has no encode-only fields.
        let names = try? write(value) { bytes -> [String] in
            guard let source = try? open(bytes, for: Value.self, countsUnread: true) else { return [] }
            defer { source.close() }
            return (try? source.value(Value.self, at: 0)) == nil ? [] : source.unreadParts().map(\.name)
        }
        return names ?? []
    }
}
