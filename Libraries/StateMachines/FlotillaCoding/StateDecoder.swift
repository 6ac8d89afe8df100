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
    /// The fields in `bytes` that came from the initial state.
    private var addedNames: Set<String> = []

    /// - Parameter initial: the result of `init(configuration:)`.
    init(_ bytes: consuming [UInt8], initial: State) {
        self.bytes = bytes
        self.initial = initial
    }

    mutating func decode() throws(WireError) -> State {
        // Each repetition adds at least one field of the initial state, so the loop ends.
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

    /// A missing field together with an unknown field indicates a rename, where a default value would replace real data.
    private func rejectRenamedField(in source: ValueSource, of state: State) throws(WireError) {
        let dropped = State.droppedFields.union(LostFields.current?.dropped ?? [])
        guard let unknown = CodedValue.unknownParts(in: source, of: state, except: dropped).first else { return }
        let missing = addedNames.sorted().map { "'\($0)'" }.joined(separator: ", ")
        throw WireError(
            .malformed,
            "\(State.self) does not know \(unknown.description), and the snapshot lacks \(missing). "
                + "Keep a renamed field's old name in CodingKeys, or list a removed field in `droppedFields`")
    }

    private mutating func addInitialValues(for missing: MissingField) throws(WireError) {
        // The error below also applies to an initial state that cannot be encoded as fields.
        guard let defaults = try? EncodedFields(CodedValue.write(initial) { [UInt8]($0) }),
            let stored = try? EncodedFields(bytes), defaults.names.subtracting(stored.names).contains(missing.name)
        else {
            throw WireError(
                .malformed,
                "\(State.self) can't be read: the field '\(missing.name)' is missing, and the initial state does not "
                    + "encode a value for it. Make the field optional, or run the code that wrote the snapshot")
        }
        // Decoding reports one missing field at a time. The snapshot can be large, so find the other missing fields by
        // decoding the initial state, reduced to the fields that the snapshot has.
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

    /// Returns `nil` if the decoding error has any other cause.
    init?(_ error: any Error) {
        guard case DecodingError.keyNotFound(let key, let context) = error,
            (context.underlyingError as? ErrorPlace)?.position == 0
        else { return nil }
        name = key.stringValue
    }
}
