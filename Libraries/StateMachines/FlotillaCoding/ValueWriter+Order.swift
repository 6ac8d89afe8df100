/// Writes containers in the deterministic order of CBOR.
extension ValueWriter {
    /// Appends the final encoding of the container at index `place`, including nested containers, to `ordered`. Sorts
    /// the elements of maps and unordered collections.
    func writeInOrder(_ place: Int) {
        let container = containers[place]
        let base = order.count
        var next = container.first
        while next != OpenContainer.none {
            order.append(next)
            next = elements[next].next
        }
        if container.kind.isSorted, order.count - base > 1 {
            sort(from: base)
            if container.kind == .map { removeOverwrittenFields(from: base) }
        }
        switch container.kind {
        case .value: break
        case .nothing, .map: ordered.append(.map, UInt64(order.count - base))
        case .list, .set, .pairs: ordered.append(container.isOfBytes ? .bytes : .list, UInt64(container.count))
        }
        for position in base..<order.count {
            let element = elements[order[position]]
            if element.isRaw, !container.isOfBytes {
                for byte in bytes[element.start..<element.end] { ordered.append(.unsigned, UInt64(byte)) }
            } else {
                ordered.append(contentsOf: bytes[element.start..<element.end])
            }
            if element.inner != OpenContainer.none { writeInOrder(element.inner) }
        }
        order.remove(from: base)
    }

    /// Keeps only the last value of a field that was encoded several times, as Foundation's encoders do.
    private func removeOverwrittenFields(from base: Int) {
        var kept = base
        for position in base + 1..<order.count {
            let (left, right) = (order[kept], order[position])
            if name(at: elements[left].start).compare(toName: name(at: elements[right].start)) == 0 {
                order[kept] = max(left, right)
            } else {
                kept += 1
                order[kept] = right
            }
        }
        order.remove(from: kept + 1)
    }

    private func sort(from base: Int) {
        for position in base..<order.count {
            elements[order[position]].beginning = beginning(of: elements[order[position]])
        }
        // Use insertion sort for up to 16 elements, because most types have few fields.
        guard order.count - base > 16 else { return sortFew(from: base) }
        var unsorted = UnsafeMutableBufferPointer(rebasing: order.values[base...])
        unsorted.sort(by: precedes)
    }

    private func sortFew(from base: Int) {
        for position in base..<order.count {
            let moved = order[position]
            var free = position
            while free > base, precedes(moved, order[free - 1]) {
                order[free] = order[free - 1]
                free -= 1
            }
            order[free] = moved
        }
    }

    /// Returns whether the element `left` sorts before the element `right`, by their encoded bytes. No CBOR item is a
    /// prefix of another item, so fields are ordered by their names alone.
    private func precedes(_ left: Int, _ right: Int) -> Bool {
        let (left, right) = (elements[left], elements[right])
        guard left.beginning == right.beginning else { return left.beginning < right.beginning }
        return bytes[left.start..<left.end].lexicographicallyPrecedes(bytes[right.start..<right.end])
    }

    private func beginning(of element: Element) -> UInt64 {
        let all = UnsafeRawBufferPointer(bytes[element.start..<element.end])
        guard all.count < 8 else { return all.number(at: 0, size: 8) }
        return all.reduce(0) { $0 << 8 | UInt64($1) } << UInt64(8 * (8 - all.count))
    }
}
