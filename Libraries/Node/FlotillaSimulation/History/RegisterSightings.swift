/// What the gets in a history reveal about each put whose value they returned: its log index, and the time by which it
/// took effect.
struct RegisterSightings {
    /// When a value was first returned by a get, and the log index at which the value was put.
    struct Sighting {
        /// The earliest time at which a get returned the value.
        var returned: UInt64
        /// The log index at which the value was put, or `nil` if no get reports the index or the gets disagree.
        var index: UInt64?
        fileprivate var differs = false
    }

    private var seen: [UInt64: Sighting] = [:]
    private var puts: [UInt64: Int] = [:]

    /// Collects the values that the gets in a history have returned.
    init(_ history: [Operation<RegisterModel.Input, RegisterModel.Output>]) {
        for operation in history {
            if case .put(let value, _) = operation.input { puts[value, default: 0] += 1 }
            guard case .get = operation.input, let completion = operation.completion,
                case .value(let value, let index) = completion.output
            else { continue }
            note(value, index: index, returned: completion.returned)
        }
    }

    /// Whether a get has seen the value.
    func isSeen(_ value: UInt64) -> Bool { seen[value] != nil }

    /// Returns what the gets reveal about a value, or `nil` if no get returned the value. Also returns `nil` if several
    /// operations put the value, because it is then unclear which put the gets observed.
    func ofOnlyPut(_ value: UInt64) -> Sighting? { puts[value] == 1 ? seen[value] : nil }

    private mutating func note(_ value: UInt64, index: UInt64?, returned: UInt64) {
        guard var known = seen[value] else {
            seen[value] = Sighting(returned: returned, index: index)
            return
        }
        known.returned = min(known.returned, returned)
        if let index, !known.differs {
            known.differs = known.index.map { $0 != index } ?? false
            known.index = known.differs ? nil : index
        }
        seen[value] = known
    }
}
