import FlotillaWire

/// Collects the fields of a snapshot that the current state machine code does not decode, and the fields that the code
/// looks for in vain.
///
/// The instance is a task-local value, because the state machine's own `restore` method runs between `MachineHost` and
/// the decoder and cannot pass it on. The type is `@unchecked Sendable` because only these synchronous calls use an
/// instance, and the calls never overlap.
package final class LostFields: @unchecked Sendable {
    private static let countMax = 16
    /// The number of names per type beyond which the names are taken for data, and are not recorded.
    private static let namesMax = 256

    @TaskLocal private static var collecting: LostFields?
    /// The collector for the snapshot that is being restored, or `nil` outside a restore.
    package static var current: LostFields? { collecting }

    /// The field names that the state machine lists in `droppedFields`, which are not reported as lost.
    package let dropped: Set<String>
    private let cached: Set<String>
    private var places: [String: String] = [:]
    /// The lost fields for which the code still has a property.
    private var uncoded: Set<String> = []
    /// For each type of coding keys with absent fields, these fields and the fields beside them.
    private var types: [ObjectIdentifier: (absent: Set<String>, all: Set<String>)] = [:]

    init(dropped: Set<String>, cached: Set<String>) { (self.dropped, self.cached) = (dropped, cached) }

    /// A description of the first occurrence of each lost field, in alphabetical order.
    package var descriptions: [String] { places.values.sorted() }

    package var names: [String] { places.keys.sorted() }

    package func add(_ name: String, description: String) {
        if places[name] == nil, places.count < Self.countMax { places[name] = description }
    }

    package func add(uncoded names: Set<String>) { uncoded.formUnion(names.subtracting(cached)) }

    package func add(absent name: String, among present: some Sequence<String>, keyedBy keys: any Any.Type) {
        func add(to type: inout (absent: Set<String>, all: Set<String>)) {
            guard type.all.count < Self.namesMax else { return }
            type.absent.insert(name)
            type.all.insert(name)
            type.all.formUnion(present.prefix(Self.namesMax))
        }
        add(to: &types[ObjectIdentifier(keys), default: ([], [])])
    }

    /// The declared fields of the restored snapshot, provided that the same code has written it.
    var declared: DeclaredFields? { DeclaredFields(types: types.values.map(\.all), dropped: dropped) }

    /// Throws if a field is lost although the code still has its property, or has a field that the snapshot's writer did
    /// not declare.
    package func rejectAccidents(since writer: DeclaredFields) throws(WireError) {
        if let name = uncoded.min() {
            throw WireError(
                .malformed,
                "the snapshot has the field '\(name)', but this code does not decode that property. Nothing is lost: add it to "
                    + "CodingKeys, or list it in `cachedFields` if it is a cache")
        }
        let changed = types.values.filter { !writer.hasDropped($0.absent) && !writer.hasType(with: $0.all) }
        guard !places.isEmpty, !changed.isEmpty else { return }
        let absent = Set(changed.flatMap(\.absent)).sorted().prefix(Self.countMax).map { "'\($0)'" }
        throw WireError(
            .malformed,
            "this code does not know \(descriptions.joined(separator: ", ")), and the snapshot lacks "
                + "\(absent.joined(separator: ", ")). Nothing is lost: keep a renamed field's old name in CodingKeys, "
                + "or list the field in `droppedFields` to discard its data")
    }

    /// Runs `body`, which decodes other bytes than the snapshot, without collecting anything.
    package static func ignoring<Value>(in body: () -> Value) -> Value { $collecting.withValue(nil, operation: body) }

    func collect<Failure>(in body: () throws(Failure) -> Void) throws(Failure) {
        try Self.$collecting.withValue(self) { Result(catching: body) }.get()
    }
}
