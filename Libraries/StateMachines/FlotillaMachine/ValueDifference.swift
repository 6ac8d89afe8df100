/// A place at which two values of one type differ.
package struct ValueDifference: CustomStringConvertible {
    private var path = ""
    private let left: Any?
    private let right: Any?
    /// The names of the properties that lead to the difference, from the outermost to the innermost. Unlike
    /// `description`, the names contain no data.
    package private(set) var properties: [String] = []

    init(_ left: Any?, _ right: Any?) { (self.left, self.right) = (left, right) }

    /// Returns the first difference between two values, or `nil` if reflection finds no difference.
    ///
    /// - Parameters:
    ///   - ignoresAbsent: Whether to skip parts that only one value has, and optionals that are `nil` in `right`.
    ///   - ignored: The names of the properties to skip.
    package static func first(
        between left: Any?, and right: Any?, ignoresAbsent: Bool = false, ignored: Set<String> = []
    ) -> ValueDifference? {
        var comparison = ValueComparison(of: left, ignoresAbsent: ignoresAbsent, ignored: ignored)
        return comparison.difference(left, right)
    }

    package var description: String {
        (path.isEmpty ? "" : "`\(path.trimmingPrefix("."))` is ")
            + "\(shortText(of: left)) against \(shortText(of: right))"
    }

    /// Returns this difference as seen from the enclosing value.
    func inside(_ step: String, property: String? = nil) -> ValueDifference {
        var outer = self
        outer.path = step + path
        if let property { outer.properties.insert(property, at: 0) }
        return outer
    }

    func precedes(_ other: ValueDifference) -> Bool { path < other.path }
}

/// Describes a value for an error message, truncated to 120 characters.
package func shortText(of value: Any?) -> String {
    guard let value else { return "absent" }
    let text = value is String ? String(reflecting: value) : String(describing: value)
    return text.count > 120 ? text.prefix(120) + "…" : text
}
