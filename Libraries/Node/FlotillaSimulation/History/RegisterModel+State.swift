extension RegisterModel {
    /// The state of a register: its value, if any, and what is known about the log indexes of the commands so far.
    package struct State: Hashable, Sendable {
        /// A stored value, with what is known about the log index at which it was put.
        struct Content: Hashable, Sendable {
            /// The value, or `nil` for any value that no get has returned.
            var value: UInt64?
            /// The log index at which the value was put, if known.
            var index: UInt64?
            /// An exclusive lower bound on the log index of the put, used while `index` is unknown.
            var above: UInt64 = 0
            /// An exclusive upper bound on the log index of the put, if any, used while `index` is unknown.
            var below: UInt64?
        }

        /// The stored value, or `nil` if the register is empty.
        var content: Content?
        /// The highest known log index of any command applied so far, or 0 if there is none.
        var highest: UInt64 = 0

        /// Records that a command takes effect, at log index `index` if the index is known.
        ///
        /// - Returns: `false` if the index is impossible because it is not higher than all earlier indexes.
        mutating func pass(_ index: UInt64?) -> Bool {
            guard let index else { return true }
            guard index > highest else { return false }
            if content != nil, content?.index == nil, content?.below == nil { content?.below = index }
            highest = index
            return true
        }

        /// Stores a value. `index` must be the log index that was last passed to `pass`, or `nil` if the index is
        /// unknown.
        mutating func store(_ value: UInt64?, at index: UInt64?) {
            content = Content(value: value, index: index, above: index == nil ? highest : 0)
        }

        /// Returns whether the current value can have been put at log index `index`, as `matchIndex` does. For index 0,
        /// returns whether the register is empty.
        mutating func isPresent(at index: UInt64) -> Bool {
            if index == 0 { return content == nil }
            return content != nil && matchIndex(index)
        }

        /// Returns whether the current value can have been put at log index `index`. If so, and the value's index was
        /// unknown, records the index.
        mutating func matchIndex(_ index: UInt64) -> Bool {
            guard let known = content else { return false }
            if let knownIndex = known.index { return knownIndex == index }
            guard index > known.above, known.below.map({ index < $0 }) ?? true else { return false }
            content = Content(value: known.value, index: index)
            highest = max(highest, index)
            return true
        }
    }
}

extension RegisterModel.State: CustomStringConvertible {
    package var description: String {
        guard let content else { return "absent" }
        let value = content.value.map { "\($0)" } ?? "a value that no get has seen"
        return "\(value), put at \(content.index.map { "index \($0)" } ?? "an unknown index")"
    }
}
