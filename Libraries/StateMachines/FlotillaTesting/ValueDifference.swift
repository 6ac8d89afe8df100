/// The first place at which two values of one type differ.
struct ValueDifference: CustomStringConvertible {
    /// The maximum recursion depth, which stops the comparison if objects form a reference cycle.
    private static let depthMax = 64

    private var path: String
    private let left: String
    private let right: String

    var description: String {
        (path.isEmpty ? "" : "`\(path.trimmingPrefix("."))` is ") + "\(left) against \(right)"
    }

    /// The names of the properties that lead to the difference, from the outermost to the innermost.
    private(set) var properties: [String] = []

    /// Returns the first difference between two values, or `nil` if reflection finds no difference.
    ///
    /// - Parameter ignoresAbsent: Whether to skip parts that only one value has, and optionals that are `nil` in
    ///   `right`. Properties whose names are in `ignored` are always skipped.
    static func first(
        between left: Any?, and right: Any?, ignoresAbsent: Bool = false, ignored: Set<String> = [], depth: Int = 0
    ) -> ValueDifference? {
        var whole: ValueDifference { ValueDifference(path: "", left: shortText(of: left), right: shortText(of: right)) }
        guard let left, let right else { return ignoresAbsent || left == nil && right == nil ? nil : whole }
        if let left = left as? AnyHashable, left == right as? AnyHashable { return nil }
        let (ours, theirs) = (parts(of: left), parts(of: right))
        let style = Mirror(reflecting: left).displayStyle
        if ignoresAbsent, style == .optional, theirs.isEmpty { return nil }
        let isOneCase = style != .enum && style != .optional || ours.keys == theirs.keys
        guard !ours.isEmpty || !theirs.isEmpty, isOneCase, depth < depthMax else {
            return String(reflecting: left) == String(reflecting: right) ? nil : whole
        }
        for name in Set(ours.keys).union(theirs.keys).sorted() {
            let property = name.hasPrefix(".") && (style == .struct || style == .class) ? String(name.dropFirst()) : nil
            if let property, ignored.contains(property) { continue }
            guard
                var found = first(
                    between: ours[name], and: theirs[name], ignoresAbsent: ignoresAbsent, ignored: ignored,
                    depth: depth + 1)
            else { continue }
            found.path = name + found.path
            if let property { found.properties.insert(property, at: 0) }
            return found
        }
        return nil
    }

    /// Returns the children of a value, keyed by their path component, such as `.name` or `[0]`.
    private static func parts(of value: Any) -> [String: Any] {
        let mirror = Mirror(reflecting: value)
        let named: [(String, Any)] = mirror.children.enumerated().map { place, child in
            switch mirror.displayStyle {
            case .optional?: return ("", child.value)
            case .set?: return ("[\(String(reflecting: child.value))]", child.value)
            case .dictionary?:
                let pair = Mirror(reflecting: child.value).children.map(\.value)
                return ("[\(String(reflecting: pair.first ?? place))]", pair.last ?? child.value)
            default: return (child.label.map { $0.hasPrefix(".") ? $0 : ".\($0)" } ?? "[\(place)]", child.value)
            }
        }
        return Dictionary(named) { first, _ in first }
    }
}

/// Describes a value for an error message, truncated to 120 characters.
func shortText(of value: Any?) -> String {
    guard let value else { return "absent" }
    let text = value is String ? String(reflecting: value) : String(describing: value)
    return text.count > 120 ? text.prefix(120) + "…" : text
}
