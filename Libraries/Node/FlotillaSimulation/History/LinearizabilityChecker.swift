/// Checks whether a history is linearizable: whether each operation can be assigned an instant between its invocation
/// and its return, such that running the operations sequentially in that order gives the same results.
///
/// Linearizability and its locality property, which allows each object to be checked separately, are from Herlihy and
/// Wing ("Linearizability: a correctness condition for concurrent objects", 1990). The search is that of Wing and Gong
/// ("Testing and verifying concurrent objects", 1993) with the memoization of Lowe ("Testing for linearizability",
/// 2017). Horn and Kroening ("Faster linearizability checking via P-compositionality", 2015) measured the benefit of
/// partitioning by object.
///
/// An operation precedes all operations that were invoked after it returned. If an operation is invoked at exactly the
/// time at which another returns, the two are concurrent.
package struct LinearizabilityChecker<Model: SequentialModel> {
    /// One operation in a history, with the model's input and output types.
    package typealias Entry = Operation<Model.Input, Model.Output>

    private let model: Model
    private let limit: Int

    /// Creates a checker for a model. The checker gives up on an object after `limit` search steps.
    package init(model: Model, limit: Int = 1_000_000) {
        self.model = model
        self.limit = limit
    }

    /// Checks whether a history is linearizable. The operations may be listed in any order.
    package func check(_ history: [Entry]) -> LinearizabilityReport {
        LinearizabilityReport(
            parts: partition(history).map { positions in check(positions, of: history, key: history[positions[0]].key) }
        )
    }

    /// Groups the positions of the operations by object, in order of each object's first appearance.
    private func partition(_ history: [Entry]) -> [[Int]] {
        var numbers: [String: Int] = [:]
        var parts: [[Int]] = []
        for (position, operation) in history.enumerated() {
            if let number = numbers[operation.key] {
                parts[number].append(position)
            } else {
                numbers[operation.key] = parts.count
                parts.append([position])
            }
        }
        return parts
    }

    private func check(_ positions: [Int], of history: [Entry], key: String) -> LinearizabilityReport.Part {
        var prepared = model
        let operations = prepared.prepare(positions.map { history[$0] })
        var search = LinearizabilitySearch(model: prepared, operations: operations, limit: limit)
        let verdict: LinearizabilityVerdict
        switch search.run() {
        case .found: verdict = .linearizable
        case .givenUp: verdict = .undecided(configurations: search.configurations)
        case .impossible(let end):
            verdict = .violated(violation(at: end, positions, of: history, key: key))
        }
        return LinearizabilityReport.Part(key: key, verdict: verdict, configurations: search.configurations)
    }

    private func violation(
        at end: DeadEnd<Model.State>, _ positions: [Int], of history: [Entry], key: String
    ) -> LinearizabilityViolation {
        let placed = end.placed.map { positions[$0] }
        let unplaced = end.unplaced.map { positions[$0] }
        func lines(_ places: some Sequence<Int>) -> [String] { places.map { "    \(history[$0])" } }
        var text = ["key \(key): \(placed.count) of \(positions.count) operations can be put in order, then none fits"]
        if !placed.isEmpty { text += ["  the last in order:"] + lines(placed.suffix(3)) }
        text += ["  which leaves: \(end.state)", "  one of these had to come next:"] + lines(unplaced.prefix(5))
        if unplaced.count > 5 { text.append("    and \(unplaced.count - 5) more") }
        if let awaited = end.awaited {
            text += ["  but their answers put this one before:"] + lines([positions[awaited]])
        }
        return LinearizabilityViolation(
            key: key, placed: placed, unplaced: unplaced, description: text.joined(separator: "\n"))
    }
}
