/// Compares two values property by property, through reflection.
///
/// `==` is not trusted for the types of the values' own module, because applications often compare only an ID. It is
/// trusted for the types of libraries, whose equal values can have different representations.
struct ValueComparison {
    private struct TypeFacts {
        var equatable: (any Equatable.Type)?
        /// Whether the type is, or is generic over, a type of the values' own module.
        var isOwn: Bool
        /// Whether the type's properties are details of Swift or Foundation, which mean nothing to the application.
        var isStandard: Bool
    }

    /// The number of differing elements after which the search in an unordered collection ends. Below this number, the
    /// result does not depend on the collection's order.
    private static let unorderedDifferencesMax = 100

    private let module: String
    private let ignoresAbsent: Bool
    private let ignored: Set<String>
    private var types: [ObjectIdentifier: TypeFacts] = [:]
    /// The pairs of objects that have been reached, because objects can form cycles.
    private var objects: Set<[ObjectIdentifier]> = []

    init(of value: Any?, ignoresAbsent: Bool, ignored: Set<String>) {
        let name = value.map { String(reflecting: type(of: $0)) } ?? ""
        module = name.hasPrefix("Swift.") ? "." : name.prefix { $0 != "." } + "."
        self.ignoresAbsent = ignoresAbsent
        self.ignored = ignored
    }

    mutating func difference(_ left: Any?, _ right: Any?) -> ValueDifference? {
        guard let left, let right else {
            return ignoresAbsent || left == nil && right == nil ? nil : ValueDifference(left, right)
        }
        guard type(of: left) == type(of: right) else { return ValueDifference(left, right) }
        let facts = facts(about: type(of: left))
        func areEqual() -> Bool { facts.equatable?.areEqual(left, right) ?? false }
        if !facts.isOwn, areEqual() { return nil }
        let (ours, theirs) = (Mirror(reflecting: left), Mirror(reflecting: right))
        switch ours.displayStyle {
        case .set?, .dictionary?: return difference(unordered: ours, theirs)
        case .collection?: return difference(ordered: ours, theirs)
        case .optional?:
            let (own, other) = (ours.children.first?.value, theirs.children.first?.value)
            guard (own == nil) != (other == nil) else { return difference(own, other) }
            return ignoresAbsent && other == nil ? nil : ValueDifference(left, right)
        case .class?:
            let pair = [ObjectIdentifier(left as AnyObject), ObjectIdentifier(right as AnyObject)]
            guard pair[0] != pair[1], objects.insert(pair).inserted else { return nil }
        case .enum? where ours.children.first?.label != theirs.children.first?.label:
            return ValueDifference(left, right)
        default: break
        }
        guard !ours.children.isEmpty || ours.superclassMirror != nil else {
            return areEqual() || String(reflecting: left) == String(reflecting: right)
                ? nil : ValueDifference(left, right)
        }
        return difference(named: ours, theirs, areProperties: !facts.isStandard && ours.hasProperties)
    }

    private mutating func facts(about type: any Any.Type) -> TypeFacts {
        if let known = types[ObjectIdentifier(type)] { return known }
        let name = String(reflecting: type)
        let facts = TypeFacts(
            equatable: type as? any Equatable.Type,
            isOwn: name.split(whereSeparator: "<(, ".contains).contains { $0.hasPrefix(module) },
            isStandard: ["Swift.", "Foundation.", "FoundationEssentials.", "NIOCore."].contains(where: name.hasPrefix))
        types[ObjectIdentifier(type)] = facts
        return facts
    }

    private mutating func difference(named ours: Mirror, _ theirs: Mirror, areProperties: Bool) -> ValueDifference? {
        for (own, other) in zip(ours.children, theirs.children) where !(areProperties && isIgnored(own)) {
            guard let found = difference(own.value, other.value) else { continue }
            return found.inside(
                ".\(own.label?.trimmingPrefix(".") ?? "")", property: areProperties ? Self.name(of: own) : nil)
        }
        guard let ours = ours.superclassMirror, let theirs = theirs.superclassMirror else { return nil }
        return difference(named: ours, theirs, areProperties: areProperties)
    }

    private func isIgnored(_ property: Mirror.Child) -> Bool {
        guard !ignored.isEmpty, let name = Self.name(of: property) else { return false }
        // The storage of a property wrapper has a leading underscore.
        return ignored.contains(name) || name.hasPrefix("_") && ignored.contains(String(name.dropFirst()))
    }

    private static func name(of property: Mirror.Child) -> String? {
        property.label.map { String($0.trimmingPrefix("$__lazy_storage_$_")) }
    }

    private mutating func difference(ordered ours: Mirror, _ theirs: Mirror) -> ValueDifference? {
        let (own, other) = (ours.children.makeIterator(), theirs.children.makeIterator())
        for index in 0..<max(ours.children.count, theirs.children.count) {
            if let found = difference(own.next()?.value, other.next()?.value) { return found.inside("[\(index)]") }
        }
        return nil
    }

    // MARK: Sets and dictionaries

    private typealias Entry = (key: Any, value: Any?)

    private mutating func difference(unordered ours: Mirror, _ theirs: Mirror) -> ValueDifference? {
        var others = [AnyHashable: Entry](minimumCapacity: theirs.children.count)
        var unmatched: (own: [Entry], other: [Entry]) = ([], [])
        for entry in Self.entries(of: theirs) {
            if let key = entry.key as? AnyHashable { others[key] = entry } else { unmatched.other.append(entry) }
        }
        var found: [ValueDifference] = []
        for own in Self.entries(of: ours) where found.count < Self.unorderedDifferencesMax {
            guard let key = own.key as? AnyHashable, let other = others.removeValue(forKey: key) else {
                unmatched.own.append(own)
                continue
            }
            if let difference = difference(own, other) { found.append(difference) }
        }
        return found.min { $0.precedes($1) } ?? difference(unmatched: unmatched.own, unmatched.other + others.values)
    }

    private mutating func difference(_ own: Entry, _ other: Entry) -> ValueDifference? {
        (difference(own.key, other.key) ?? difference(own.value, other.value))?.inside(
            "[\(String(reflecting: own.key))]")
    }

    /// Compares the entries whose keys have no equal key in the other collection. Such keys may differ only in an ignored
    /// property, or by the identity of objects.
    private mutating func difference(unmatched ours: [Entry], _ theirs: [Entry]) -> ValueDifference? {
        func sorted(_ entries: [Entry]) -> [(text: String, entry: Entry)] {
            entries.map { (text(of: $0.key) + text(of: $0.value as Any), $0) }.sorted { $0.text < $1.text }
        }
        let (ours, theirs) = (sorted(ours), sorted(theirs))
        guard
            let index = (0..<max(ours.count, theirs.count)).first(where: {
                ours.dropFirst($0).first?.text != theirs.dropFirst($0).first?.text
            })
        else { return nil }
        if ours.count == theirs.count, Mirror(reflecting: ours[index].entry.key).hasProperties,
            !facts(about: type(of: ours[index].entry.key)).isStandard
        {
            return difference(ours[index].entry, theirs[index].entry)
        }
        let isOwn = index >= theirs.count || index < ours.count && ours[index].text < theirs[index].text
        let (key, value) = (isOwn ? ours : theirs)[index].entry
        let absence = isOwn ? difference(value ?? key, nil) : difference(nil, value ?? key)
        return absence?.inside("[\(String(reflecting: key))]")
    }

    /// Describes a value without its ignored properties, and without the order of its sets and dictionaries.
    private func text(of value: Any, depth: Int = 0) -> String {
        let mirror = Mirror(reflecting: value)
        guard depth < 8 else { return "" }
        guard !mirror.children.isEmpty, !(value is any CustomReflectable && mirror.hasProperties) else {
            return String(reflecting: value)
        }
        let parts = mirror.children.filter { !isIgnored($0) }.map {
            ($0.label ?? "") + text(of: $0.value, depth: depth + 1)
        }
        let isUnordered = mirror.displayStyle == .set || mirror.displayStyle == .dictionary
        return "(\((isUnordered ? parts.sorted() : parts).joined(separator: ",")))"
    }

    private static func entries(of collection: Mirror) -> some Sequence<Entry> {
        collection.children.lazy.map { child in
            guard collection.displayStyle == .dictionary else { return (child.value, nil) }
            let pair = Mirror(reflecting: child.value).children
            return (pair.first?.value ?? child.value, pair.dropFirst().first?.value)
        }
    }
}

extension Mirror {
    fileprivate var hasProperties: Bool { displayStyle == .struct || displayStyle == .class }
}

extension Equatable {
    fileprivate static func areEqual(_ left: Any, _ right: Any) -> Bool { left as? Self == right as? Self }
}
