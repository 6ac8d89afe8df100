import FlotillaMachine
import FlotillaWire
import NIOCore

/// A value of a `Codable` type as it goes over the wire and stands in logs and snapshots.
enum CodedValue {
    /// The tag 55799, by which CBOR tells that it is such (RFC 8949, section 3.4.6). No codec written by hand for Flotilla
    /// is likely to begin so, and so neither reads what the other has written.
    private static let tag: UInt64 = 55_799
    /// The bytes of the tag.
    static let mark: [UInt8] = [0xd9, 0xd9, 0xf7]

    /// Writes a value, and shows its bytes.
    @inline(__always)
    static func write<Outcome>(
        _ value: some Encodable, _ show: (UnsafeRawBufferPointer) -> Outcome
    ) throws -> Outcome {
        var writer = ValueWriter.acquire()
        defer {
            // A type that has kept its encoder may still write to it.
            if isKnownUniquelyReferenced(&writer) { writer.giveBack() }
        }
        writer.bytes.append(.tag, tag)
        try writer.append(value, depth: 0)
        return show(UnsafeRawBufferPointer(writer.bytes.values))
    }

    /// Takes a value, and leaves what is behind it.
    ///
    /// - Parameter strictly: whether everything in it must be known to the type.
    static func read<Value: Codable>(
        from reader: inout WireReader, strictly: Bool
    ) throws(WireError) -> Value {
        var length = 0
        let isOld = reader.isOfUncheckedEntry
        let unknown = reader.unknownFields
        let value = try reader.rest.withUnsafeReadableBytes { (bytes) throws(WireError) in
            try read(Value.self, from: bytes, strictly: strictly, unknown, takesNullForAbsent: isOld, length: &length)
        }
        _ = try reader.slice(length)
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

    /// Reads the value at the beginning of some bytes.
    ///
    /// - Parameter length: is set to how many bytes the value takes. A pair of both would cost more than the value: the type of
    ///   the pair is looked up each time.
    private static func read<Value: Codable>(
        _ type: Value.Type, from bytes: UnsafeRawBufferPointer, strictly: Bool, _ unknown: WireReader.UnknownFields,
        takesNullForAbsent: Bool, length: inout Int
    ) throws(WireError) -> Value {
        let source = try open(
            bytes, for: type, countsUnread: strictly || unknown != .skipped, takesNullForAbsent: takesNullForAbsent)
        length = mark.count + source.bytes.count
        defer { source.close() }
        do {
            let value = try source.value(type, at: 0)
            guard source.unread > 0 else { return value }
            if strictly { throw refusal(ofCommand: value, in: source) }
            try handleUnread(in: source, of: value, unknown)
            return value
        } catch { throw source.explain(error, reading: type) }
    }

    @inline(__always)
    private static func open(
        _ bytes: UnsafeRawBufferPointer, for type: any Any.Type, countsUnread: Bool, takesNullForAbsent: Bool = false
    ) throws(WireError) -> ValueSource {
        guard bytes.starts(with: mark) else {
            throw WireError(.malformed, "\(type) can't be read: another codec than Codable wrote the bytes")
        }
        let rest = UnsafeRawBufferPointer(rebasing: bytes[mark.count...])
        guard rest.first != ItemKind.undefined else { throw unwritten(type) }
        var check = ItemCheck(rest)
        let end = try check.end(of: 0)
        return ValueSource(
            UnsafeRawBufferPointer(rebasing: rest[..<end]), unread: countsUnread ? check.partCount : nil,
            takesNullForAbsent: takesNullForAbsent)
    }

    @inline(never)
    private static func unwritten(_ type: any Any.Type) -> WireError {
        WireError(
            .malformed,
            "\(type) could not be encoded: it has an Int128 or a UInt128, it \(ValueWriter.tooDeep), or its encode(to:) throws"
        )
    }

    /// Returns the error for a command with parts that its type has not decoded.
    ///
    /// Unlike a query, a command is refused even if those parts are only constants. Members that run release 0.4 would
    /// halt at such a command, and a replay must still skip the unchecked entries that earlier releases skipped.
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

    /// Refuses or reports the parts that a type has not read.
    @inline(never)
    static func handleUnread<Value: Codable>(
        in source: ValueSource, of value: Value, _ unknown: WireReader.UnknownFields
    ) throws {
        let lost = LostFields.current
        guard unknown == .refused || lost != nil else { return }
        let parts = unknownParts(in: source, of: value, except: lost?.dropped ?? [])
        if unknown == .refused, !parts.isEmpty { throw ValueSource.explain(parts, of: Value.self) }
        for part in parts { lost?.add(part.name, description: part.description) }
    }

    /// Returns the parts of `source` that the type of `value` neither decodes nor encodes.
    static func unknownParts(
        in source: ValueSource, of value: some Codable, except dropped: Set<String>
    ) -> [ValueSource.UnreadPart] {
        guard !source.unreadParts(except: dropped).isEmpty else { return [] }
        return source.unreadParts(except: dropped.union(namesOnlyWritten(by: value)))
    }

    /// The fields that a type writes and never reads, such as constants. They are not unknown to it.
    private static func namesOnlyWritten<Value: Codable>(by value: Value) -> [String] {
        // A value that can't be written and read again has no such fields.
        let names = try? write(value) { bytes -> [String] in
            guard let source = try? open(bytes, for: Value.self, countsUnread: true) else { return [] }
            defer { source.close() }
            return (try? source.value(Value.self, at: 0)) == nil ? [] : source.unreadParts().map(\.name)
        }
        return names ?? []
    }
}
