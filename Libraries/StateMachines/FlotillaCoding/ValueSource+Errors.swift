import FlotillaWire

/// Builds readable messages for decoding errors. This code is not on the normal decoding path.
extension ValueSource {
    /// The maximum number of unknown fields that an error message lists.
    private static let unknownNamedMax = 3
    private static let unreadPartsMax = 64
    /// The maximum length in bytes of a field name in an error message. Dictionary keys are field names too, and can
    /// have any length.
    static let nameBytesMax = 48

    /// Converts an error that was thrown while decoding `type` into a `WireError` that names the location and the
    /// cause.
    ///
    /// - Parameter adviceIfMissing: Advice to append to the message if a field is missing.
    @inline(never)
    func explain(_ error: any Error, reading type: any Any.Type, adviceIfMissing: String? = nil) -> WireError {
        if let error = error as? WireError { return error }
        guard let error = error as? DecodingError, let context = error.context,
            let place = context.underlyingError as? ErrorPlace
        else { return WireError(.malformed, "\(type) can't be read: \(error)") }
        let path = path(to: place.position)
        let owner = place.type ?? type
        var reason = context.debugDescription
        switch error {
        case .keyNotFound(let key, _):
            reason = "\(Self.describe(field: key.stringValue, in: path)) of \(owner) is missing"
            if let adviceIfMissing { reason += ". \(adviceIfMissing)" }
        // The synthesised `init(from:)` of an enum throws this error if the encoding names an unknown case.
        case .typeMismatch where reason.hasPrefix("Invalid number of keys"):
            let names = parts(at: place.position).prefix(2).map(\.name)
            if names.count == 1 { reason = "\(owner) has no case '\(names[0])'" }
        default: break
        }
        let location = path.isEmpty ? "" : " at \(path.joined(separator: "."))"
        return WireError(.malformed, "\(type) can't be read\(location): \(reason)")
    }

    /// A field or a list element that is present in the encoding but was not decoded.
    struct UnreadPart {
        var name: String
        var description: String
    }

    /// Returns up to `unreadPartsMax` fields and list elements that were not decoded, except for those in `names`. Each
    /// name is listed once, with its first occurrence.
    @inline(never)
    func unreadParts(except names: Set<String> = []) -> [UnreadPart] {
        var found: [UnreadPart] = []
        collectUnread(at: 0, path: [], except: names, into: &found)
        return found
    }

    /// Returns the error for an encoding with fields or list elements that `type` did not decode.
    @inline(never)
    static func explain(_ found: [UnreadPart], of type: any Any.Type) -> WireError {
        let named = found.prefix(unknownNamedMax).map(\.description).joined(separator: ", ")
        return WireError(
            .malformed, "\(type) does not know \(named)\(found.count > Self.unknownNamedMax ? " and more" : "")")
    }

    /// Returns the error for a CBOR item at offset `start` that is not of the expected kind.
    @inline(never)
    func mismatch(expected: String, at start: Int) -> any Error {
        guard start < bytes.count else { return mismatch("nothing is left") }
        let found =
            switch ItemKind(of: bytes[start]) {
            case .simple where bytes[start] == ItemKind.null: "nil"
            case .simple where bytes[start] < ItemKind.null: "a truth value"
            case let kind: kind.words
            }
        return mismatch("expected \(expected), found \(found)")
    }

    /// Describes a field for an error message. `Codable` names the unlabelled associated values of an enum case `_0`,
    /// `_1` and so on, so these fields are described by their position.
    private static func describe(field name: String, in path: [String]) -> String {
        guard name.hasPrefix("_"), let position = UInt8(name.dropFirst()), let owner = path.last else {
            return "the field '\(name)'"
        }
        return "the unlabelled value at position \(Int(position) + 1) ('\(name)') of the case '\(owner)'"
    }

    private func collectUnread(at start: Int, path: [String], except names: Set<String>, into found: inout [UnreadPart])
    {
        for part in parts(at: start) where found.count < Self.unreadPartsMax {
            if isMarked(part.start) {
                collectUnread(at: part.value.lowerBound, path: path + [part.name], except: names, into: &found)
            } else if !names.contains(part.name), !found.contains(where: { $0.name == part.name }) {
                let isField = part.start != part.value.lowerBound
                let what = isField ? Self.describe(field: part.name, in: path) : "the element \(part.name)"
                let place = path.isEmpty ? "" : " at \(path.joined(separator: "."))"
                found.append(UnreadPart(name: part.name, description: what + place))
            }
        }
    }

    /// The names of the fields, and the indexes in lists, that lead to the value at a position.
    private func path(to position: Int) -> [String] {
        var path: [String] = []
        var start = 0
        while let part = parts(at: start).first(where: { $0.value.contains(position) }) {
            path.append(part.name)
            start = part.value.lowerBound
        }
        return path
    }

    /// A map field or a list element, with its name or index and its byte offsets.
    private struct Part {
        var name: String
        var start: Int
        var value: Range<Int>
    }

    /// Returns the fields of the map or the elements of the list at offset `start`. The sequence is empty for other
    /// items.
    private func parts(at start: Int) -> some Sequence<Part> {
        var position = start
        // `ItemCheck` has accepted these bytes, so nothing here throws.
        let (kind, count) = (try? head(&position)) ?? (.simple, 0)
        return sequence(state: UInt64(0)) { [self] index in
            guard kind == .map || kind == .list, index < count,
                let value = kind == .map ? try? end(of: position) : position, let end = try? end(of: value)
            else { return nil }
            defer { (index, position) = (index + 1, end) }
            let name =
                kind == .map
                ? String(decoding: name(at: position).prefix(Self.nameBytesMax), as: UTF8.self) : "\(index)"
            return Part(name: name, start: position, value: value..<end)
        }
    }
}

extension ItemKind {
    /// The description of this kind of item in error messages.
    var words: String {
        switch self {
        case .unsigned, .negative: "a whole number"
        case .bytes: "bytes"
        case .text: "a text"
        case .list: "a list"
        case .map: "fields"
        case .tag: "a tag"
        case .simple: "a number with a fraction"
        }
    }
}
