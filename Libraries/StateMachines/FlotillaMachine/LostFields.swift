/// Collects the fields of a stored state that the machine's code does not have.
///
/// A machine's own `restore` stands between its host and the decoder, so the two share this as a task-local value. It is unchecked, because
/// only these synchronous calls use it, and they never overlap.
package final class LostFields: @unchecked Sendable {
    private static let countMax = 16

    @TaskLocal private static var collecting: LostFields?
    /// `nil` unless a state is being restored.
    package static var current: LostFields? { collecting }

    /// The names that the machine has declared as dropped.
    package let dropped: Set<String>
    private var places: [String: String] = [:]

    init(dropped: Set<String>) { self.dropped = dropped }

    /// For each name, words for the first place where it was found.
    var descriptions: [String] { places.values.sorted() }

    package func add(_ name: String, description: String) {
        if places[name] == nil, places.count < Self.countMax { places[name] = description }
    }

    func collect<Failure>(in body: () throws(Failure) -> Void) throws(Failure) {
        try Self.$collecting.withValue(self) { Result(catching: body) }.get()
    }
}
