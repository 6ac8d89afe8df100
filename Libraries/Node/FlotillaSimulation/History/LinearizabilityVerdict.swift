/// The result of a linearizability check on one object or on a whole history.
package enum LinearizabilityVerdict: Equatable, Sendable {
    /// Some sequential order of the operations explains every result and respects real-time order.
    case linearizable
    /// No sequential order of the operations explains every result and respects real-time order.
    case violated(LinearizabilityViolation)
    /// The search gave up after this many steps. The history may or may not be linearizable.
    case undecided(configurations: Int)
}

/// An explanation of why a history is not linearizable.
package struct LinearizabilityViolation: Equatable, Sendable, CustomStringConvertible {
    /// The key of the object whose history is not linearizable.
    package var key: String
    /// The longest valid order that was found, as positions in the history.
    package var placed: [Int]
    /// The history positions of the operations that could have come next in time, none of which is valid in the state
    /// reached. The operation that returned first is listed first.
    package var unplaced: [Int]
    /// A multi-line explanation that lists the last ordered operations and the operations that do not fit.
    package var description: String
}

/// The results of a linearizability check, with one verdict for each object in the history.
package struct LinearizabilityReport: Sendable {
    /// The result of the linearizability check for one object.
    package struct Part: Sendable {
        /// The key that identifies the object.
        package var key: String
        /// Whether the object's history is linearizable.
        package var verdict: LinearizabilityVerdict
        /// The number of steps that the search took for this object.
        package var configurations: Int
    }

    /// The result for each object, in the order in which the objects first appear in the history.
    package var parts: [Part]

    /// The overall verdict: the first violation if there is one, otherwise the first undecided verdict, otherwise
    /// `.linearizable`.
    package var verdict: LinearizabilityVerdict {
        var verdict = LinearizabilityVerdict.linearizable
        for part in parts {
            switch part.verdict {
            case .violated: return part.verdict
            case .undecided: if verdict == .linearizable { verdict = part.verdict }
            case .linearizable: break
            }
        }
        return verdict
    }

    /// The violations of all objects whose histories are not linearizable.
    package var violations: [LinearizabilityViolation] {
        parts.compactMap { part in
            guard case .violated(let violation) = part.verdict else { return nil }
            return violation
        }
    }

    /// The total number of search steps for all objects.
    package var configurations: Int { parts.reduce(0) { $0 + $1.configurations } }
}
