/// An encoding error, with the reason and the path to the value that could not be encoded.
struct UnwritableValue: Error, CustomStringConvertible {
    /// The maximum number of path components in `description`. The path to a deeply nested value is long and
    /// repetitive.
    private static let shownNamesMax = 6

    var reason: String
    /// The field names and list indexes that lead to the value, outermost first.
    var path: [String] = []

    var description: String {
        guard !path.isEmpty else { return reason }
        let names = path.prefix(Self.shownNamesMax).map {
            String(decoding: $0.utf8.prefix(ValueSource.nameBytesMax), as: UTF8.self)
        }
        let place = names.joined(separator: ".") + (path.count > names.count ? "…" : "")
        return "the value at \(place) can't be encoded: \(reason)"
    }
}

/// The path is collected while the error propagates, so that successful encoding does not have to track a path.
extension ValueWriter {
    /// Adds a field or a list element of the container at `place` to the path of an `UnwritableValue`.
    ///
    /// - Parameter key: the key of the field, or `nil` for the next element of a list.
    @inline(never)
    func addingPlace(to error: any Error, key: (any CodingKey)?, in place: Int) -> any Error {
        guard var unwritable = error as? UnwritableValue else { return error }
        unwritable.path = path(toNested: place) + [key?.stringValue ?? "\(containers[place].count)"] + unwritable.path
        return unwritable
    }

    /// Returns the names that lead from a value to one of its nested containers, such as the name of an enum case.
    private func path(toNested place: Int) -> [String] {
        guard containers[place].type == Void.self else { return [] }
        for outer in (0..<place).reversed() {
            let container = containers[outer]
            guard container.last != OpenContainer.none, elements[container.last].inner == place else { continue }
            let name = container.kind == .map ? name(of: elements[container.last]) : "\(container.count - 1)"
            return path(toNested: outer) + [name]
        }
        return []
    }

    private func name(of field: Element) -> String {
        let encoded = UnsafeRawBufferPointer(bytes[field.start..<field.end])
        return String(decoding: ValueSource(encoded, unread: nil, takesNullForAbsent: false).name(at: 0), as: UTF8.self)
    }
}
