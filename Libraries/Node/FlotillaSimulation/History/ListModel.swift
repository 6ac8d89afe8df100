/// A linearizability model of an initially empty list that supports appending an element and reading the whole list. No
/// two operations append the same element.
///
/// The state is a node in the prefix tree of all lists that were read, whose edges are elements. No read sees the
/// elements that are appended beyond a leaf of the tree, so only their number matters.
package struct ListModel: SequentialModel {
    /// An operation that a client invokes on a list.
    package enum Input: Hashable, Sendable, CustomStringConvertible {
        /// Appends an element to the list.
        case append(UInt64)
        /// Returns all elements of the list.
        case read

        package var description: String {
            switch self {
            case .append(let element): "append \(element)"
            case .read: "read"
            }
        }
    }

    /// The result of a list operation.
    package enum Output: Hashable, Sendable, CustomStringConvertible {
        /// The result of an append: the new length of the list, or `nil` if the reply does not include the length.
        case appended(length: Int?)
        /// The result of a read: all elements in list order.
        case elements([UInt64])

        package var description: String {
            switch self {
            case .appended(length: nil): return "appended"
            case .appended(length: let length?): return "appended as number \(length)"
            case .elements(let elements):
                guard elements.count > 8 else { return "\(elements)" }
                let last = elements.suffix(4).map { "\($0)" }.joined(separator: ", ")
                return "[\(elements[0]), ..., \(last)], in all \(elements.count)"
            }
        }
    }

    /// A list's state, represented by its length and its node in `ListTree`, the prefix tree of all lists that were
    /// read.
    package struct State: Hashable, Sendable, CustomStringConvertible {
        /// The list's node in `ListTree`, or `nil` if the list ends in elements that no read has returned.
        var node: Int?
        var length: Int

        package var description: String {
            "a list of \(length)\(node == nil ? ", with elements at its end that no read shows" : "")"
        }
    }

    /// A list operation and its result, in the form that the linearizability search uses.
    package enum Step: Hashable, Sendable {
        /// An element was appended. `seen` is the element's number in `ListTree` if any read returned it, and `length`
        /// is the list's new length if known.
        case append(seen: Int?, length: Int?)
        /// A read returned the list that corresponds to `node` in `ListTree`.
        case read(node: Int)
        /// An operation whose result is not valid in any state.
        case impossible
    }

    private var tree = ListTree()

    /// An empty list.
    package init() {}

    package var initial: State { State(node: 0, length: 0) }

    package func isReadOnly(_ step: Step) -> Bool {
        switch step {
        case .read, .impossible: true
        case .append: false
        }
    }

    package func state(after step: Step, in state: State) -> State? {
        switch step {
        case .impossible: return nil
        case .read(let node): return state.node == node ? state : nil
        case .append(let element, let length):
            guard length == nil || length == state.length + 1 else { return nil }
            guard let node = state.node else { return State(node: nil, length: state.length + 1) }
            if let element, let child = tree.child(of: node, element) {
                return State(node: child, length: state.length + 1)
            }
            // No read has returned the list that this append would produce. Reject the append if a read returned a
            // different extension of the current list, because that read is still to be linearized and could never
            // match afterwards.
            return tree.hasChildren(node) ? nil : State(node: nil, length: state.length + 1)
        }
    }

    package mutating func prepare(_ history: [Operation<Input, Output>]) -> [PreparedOperation<Step>?] {
        let reads = history.compactMap { operation -> ListTree.Read? in
            guard case .read = operation.input, let completion = operation.completion,
                case .elements(let elements) = completion.output
            else { return nil }
            return ListTree.Read(elements: elements, returned: completion.returned)
        }
        tree = ListTree(reads)
        var appenders: [UInt64: Int] = [:]
        for case .append(let element) in history.map(\.input) { appenders[element, default: 0] += 1 }
        return history.map { operation in
            switch operation.input {
            case .read: prepareRead(operation)
            case .append(let element): prepareAppend(of: element, operation, isUnique: appenders[element] == 1)
            }
        }
    }

    /// Prepares a read for the search. Returns `nil` for a read with unknown outcome, because such a read has no
    /// effect.
    private func prepareRead(_ operation: Operation<Input, Output>) -> PreparedOperation<Step>? {
        guard let completion = operation.completion else { return nil }
        guard case .elements(let elements) = completion.output else {
            return PreparedOperation(step: .impossible, invoked: operation.invoked, returned: completion.returned)
        }
        return PreparedOperation(
            step: .read(node: tree.node(of: elements)), invoked: operation.invoked, returned: completion.returned,
            rank: UInt64(elements.count))
    }

    /// Prepares an append for the search. An append whose element was read must have taken effect before that read
    /// returned. Lists only grow, so the append's rank is the length in its reply, or else the element's position in
    /// that read.
    private func prepareAppend(
        of element: UInt64, _ operation: Operation<Input, Output>, isUnique: Bool
    ) -> PreparedOperation<Step>? {
        let seen = tree.seen(element)
        let place = isUnique ? seen?.place.map { $0 + 1 } : nil
        guard let completion = operation.completion else {
            return PreparedOperation(
                step: .append(seen: seen?.number, length: nil), invoked: operation.invoked,
                returned: isUnique ? seen?.returned : nil,
                rank: place.map { UInt64($0) })
        }
        guard case .appended(let length) = completion.output else {
            return PreparedOperation(step: .impossible, invoked: operation.invoked, returned: completion.returned)
        }
        return PreparedOperation(
            step: .append(seen: seen?.number, length: length), invoked: operation.invoked,
            returned: completion.returned, rank: (length ?? place).flatMap { UInt64(exactly: $0) })
    }
}
