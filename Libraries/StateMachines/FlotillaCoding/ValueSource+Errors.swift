import FlotillaWire

/// Builds readable messages for decoding errors. This code is not on the normal decoding path.
extension ValueSource {
    /// The maximum number of unknown fields that an error message lists.
    private static let unknownNamedMax = 3
    private static let unreadPartsMax = 64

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
        var trail = PathTrail()
        let path = trail.parts(to: place.position, in: self).map { $0.key(in: self).shortName }
        let owner = place.type ?? type
        var reason = context.debugDescription
        switch error {
        case .keyNotFound(let key, _):
            reason = "\(Self.describe(field: key.stringValue, in: path)) of \(owner) is missing"
            if let adviceIfMissing { reason += ". \(adviceIfMissing)" }
        // The synthesised `init(from:)` of an enum throws this error if the encoding names an unknown case.
        case .typeMismatch where reason.hasPrefix("Invalid number of keys"):
            let names = parts(at: place.position).prefix(2).map { $0.key(in: self).shortName }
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

    /// Decodes the value again, and returns the names of the unread fields whose types have a stored property of that name.
    @inline(never)
    func uncodedProperties(of type: (some Decodable).Type) -> Set<String> {
        uncoded = []
        // The first decoding has succeeded.
        _ = try? value(type, at: 0)
        return uncoded.take() ?? []
    }

    @inline(never)
    func readNotingProperties<Value: Decodable>(at start: Int) throws -> Value {
        let value = try Value(from: ValueDecoder(source: self, start: start))
        for part in parts(at: start) where part.isField && !isMarked(part.start) {
            let name = part.key(in: self).shortName
            // A property wrapper stores its value under a name with an underscore.
            if Mirror(reflecting: value).children.contains(where: { $0.label == name || $0.label == "_\(name)" }) {
                uncoded?.insert(name)
            }
        }
        return value
    }

    /// Returns the error for an encoding with fields or list elements that `type` did not decode.
    @inline(never)
    static func explain(_ found: [UnreadPart], of type: any Any.Type) -> WireError {
        let named = found.prefix(unknownNamedMax).map(\.description).joined(separator: ", ")
        return WireError(
            .malformed, "\(type) does not know \(named)\(found.count > Self.unknownNamedMax ? " and more" : "")")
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
            let name = part.key(in: self).shortName
            if isMarked(part.start) {
                collectUnread(at: part.value.lowerBound, path: path + [name], except: names, into: &found)
            } else if !names.contains(name), !found.contains(where: { $0.name == name }) {
                let what = part.isField ? Self.describe(field: name, in: path) : "the element \(name)"
                let place = path.isEmpty ? "" : " at \(path.joined(separator: "."))"
                found.append(UnreadPart(name: name, description: what + place))
            }
        }
    }

    /// Returns the fields of the map or the elements of the list at offset `start`. The sequence is empty for other
    /// items.
    private func parts(at start: Int) -> some Sequence<EncodedPart> {
        sequence(state: EncodedPart(firstOf: start, in: self)) { [self] part in
            defer { part = part?.next(in: self) }
            return part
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
