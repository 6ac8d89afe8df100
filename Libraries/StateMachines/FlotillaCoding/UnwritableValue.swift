/// An encoding error, with the reason and the path to the value that could not be encoded.
struct UnwritableValue: Error, CustomStringConvertible {
    /// The maximum number of path components in `description`. The path to a deeply nested value is long and
    /// repetitive.
    private static let shownNamesMax = 6

    var reason: String
    /// The field names and list indexes that lead to the value, outermost first.
    var path: [PathKey] = []

    var description: String {
        guard !path.isEmpty else { return reason }
        let names = path.prefix(Self.shownNamesMax).map(\.shortName)
        let place = names.joined(separator: ".") + (path.count > names.count ? "…" : "")
        return "the value at \(place) can't be encoded: \(reason)"
    }
}

/// Paths are computed on demand, because tracking them would take longer than encoding the value.
extension ValueWriter {
    func codingPath(of place: Int) -> [any CodingKey] {
        place < containers.count ? path(to: containers[place].slot) : []
    }

    func unwritable(_ reason: String, at slot: OpenContainer.Slot) -> UnwritableValue {
        UnwritableValue(reason: reason, path: path(to: slot))
    }

    private func path(to slot: OpenContainer.Slot) -> [PathKey] {
        guard slot.outer != OpenContainer.none else { return [] }
        let outer = path(to: containers[slot.outer].slot)
        return switch containers[slot.outer].kind {
        case .map: outer + [.field(String(decoding: name(at: slot.position), as: UTF8.self))]
        case .list, .set, .pairs: outer + [.element(slot.position)]
        case .nothing, .value: outer
        }
    }
}
