/// Collects the fields of a snapshot that the current state machine code does not decode.
///
/// The instance is a task-local value, because the state machine's own `restore` method runs between `MachineHost` and
/// the decoder and cannot pass it on. The type is `@unchecked Sendable` because only these synchronous calls use an
/// instance, and the calls never overlap.
package final class LostFields: @unchecked Sendable {
    private static let countMax = 16

    @TaskLocal private static var collecting: LostFields?
    /// The collector for the snapshot that is being restored, or `nil` outside a restore.
    package static var current: LostFields? { collecting }

    /// The field names that the state machine lists in `droppedFields`, which are not reported as lost.
    package let dropped: Set<String>
    private var places: [String: String] = [:]

    init(dropped: Set<String>) { self.dropped = dropped }

    /// A description of the first occurrence of each lost field, in alphabetical order.
    var descriptions: [String] { places.values.sorted() }

    package func add(_ name: String, description: String) {
        if places[name] == nil, places.count < Self.countMax { places[name] = description }
    }

    func collect<Failure>(in body: () throws(Failure) -> Void) throws(Failure) {
        try Self.$collecting.withValue(self) { Result(catching: body) }.get()
    }
}
