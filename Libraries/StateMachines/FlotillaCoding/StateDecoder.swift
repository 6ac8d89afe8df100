import FlotillaMachine
import FlotillaWire

/// Decodes the snapshot of a `CodableMachine`, and takes missing top-level fields from the initial state.
///
/// A field is added only if decoding fails without the field. An absent optional therefore stays `nil`, and a
/// handwritten `init(from:)` that handles a missing field keeps its own result.
struct StateDecoder<State: CodableMachine> {
    private static var missingFieldAdvice: String {
        "Only top-level fields get default values. Make the field optional, or run the code that wrote the snapshot"
    }

    private let initial: State
    private var bytes: [UInt8]
    /// The names of the fields that the snapshot lacked, and that were added to `bytes` from the initial state.
    private var addedNames: Set<String> = []

    /// Creates a decoder for the snapshot in `bytes`.
    ///
    /// - Parameter initial: The result of `init(configuration:)`, which supplies the values of missing fields.
    init(_ bytes: consuming [UInt8], initial: State) {
        self.bytes = bytes
        self.initial = initial
    }

    mutating func decode() throws(WireError) -> State {
        // The loop terminates because each iteration adds at least one more field of the initial state.
        while true {
            do {
                return try CodedValue.withSource(of: bytes, for: State.self, decode(from:))
            } catch let missing as MissingField {
                try addInitialValues(for: missing)
            } catch {
                throw error as? WireError ?? WireError(.malformed, "\(State.self) can't be read: \(error)")
            }
        }
    }

    private func decode(from source: ValueSource) throws -> State {
        let state: State
        do { state = try source.value(State.self, at: 0) } catch {
            throw MissingField(error)
                ?? source.explain(error, reading: State.self, adviceIfMissing: Self.missingFieldAdvice)
        }
        guard source.unread > 0 else { return state }
        if addedNames.isEmpty {
            try CodedValue.handleUnread(in: source, of: state, .reported)
        } else {
            try rejectRenamedField(in: source, of: state)
        }
        return state
    }

    /// Throws if a snapshot that lacked a field also has an unknown field. That combination indicates a renamed field,
    /// whose data the default value would replace.
    private func rejectRenamedField(in source: ValueSource, of state: State) throws(WireError) {
        let dropped = State.droppedFields.union(LostFields.current?.dropped ?? [])
        guard let unknown = CodedValue.unknownParts(in: source, of: state, except: dropped).first else { return }
        let missing = addedNames.sorted().map { "'\($0)'" }.joined(separator: ", ")
        throw WireError(
            .malformed,
            "\(State.self) does not know \(unknown.description), and the snapshot lacks \(missing). "
                + "Keep a renamed field's old name in CodingKeys, or list the field in `droppedFields` to discard its data"
        )
    }

    private mutating func addInitialValues(for missing: MissingField) throws(WireError) {
        // The field is also reported as missing if the initial state cannot supply a value because that state cannot be
        // encoded as a map of fields.
        guard let defaults = try? EncodedFields(CodedValue.write(initial) { [UInt8]($0) }),
            let stored = try? EncodedFields(bytes), defaults.names.subtracting(stored.names).contains(missing.name)
        else {
            throw WireError(
                .malformed,
                "\(State.self) can't be read: the field '\(missing.name)' is missing, and the initial state does not "
                    + "encode a value for it. Make the field optional, or run the code that wrote the snapshot")
        }
        // Decoding reports only one missing field at a time, and decoding a large snapshot repeatedly would be slow.
        // Find the other missing fields by decoding the small initial state instead, without the fields that the
        // snapshot lacks.
        var names: Set = [missing.name]
        while let next = Self.firstMissingField(in: defaults.encode(only: stored.names.union(names))) {
            guard defaults.names.contains(next.name), !stored.names.contains(next.name),
                names.insert(next.name).inserted
            else { break }
        }
        bytes = defaults.encode(only: names, adding: stored)
        addedNames.formUnion(names)
    }

    private static func firstMissingField(in bytes: [UInt8]) -> MissingField? {
        do {
            _ = try CodedValue.withSource(of: bytes, for: State.self) { try $0.value(State.self, at: 0) }
            return nil
        } catch { return MissingField(error) }
    }
}

/// A top-level field without which a state cannot be decoded.
private struct MissingField: Error {
    let name: String

    /// Extracts the name of a missing top-level field from a decoding error. Returns `nil` for any other error.
    init?(_ error: any Error) {
        guard case DecodingError.keyNotFound(let key, let context) = error,
            (context.underlyingError as? ErrorPlace)?.position == 0
        else { return nil }
        name = key.stringValue
    }
}
