import DequeModule

/// Binary search and sorted insertion. The deque must be sorted in ascending order.
extension Deque where Element: Comparable {
    /// Returns the position of the first element that is greater than or equal to `element`, or `count` if there is
    /// none.
    func firstPlace(notBelow element: Element) -> Int {
        guard let last, last >= element else { return count }
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < element { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Returns the position of `element`, or `nil` if the deque does not contain the element.
    func place(of element: Element) -> Int? {
        let place = firstPlace(notBelow: element)
        return place < count && self[place] == element ? place : nil
    }

    /// Inserts an element at its sorted position.
    mutating func insert(inOrder element: Element) { insert(element, at: firstPlace(notBelow: element)) }

    /// Inserts `elements`, which must be sorted in ascending order, at their sorted positions.
    mutating func merge(_ elements: [Element]) {
        // Each single insertion shifts many elements, so merge a large batch in one pass over the tail of the deque
        // instead.
        guard elements.count > 16 else {
            for element in elements { insert(inOrder: element) }
            return
        }
        let rest = Array(self[firstPlace(notBelow: elements[0])...])
        removeLast(rest.count)
        var next = 0
        for element in elements {
            while next < rest.count, rest[next] < element {
                append(rest[next])
                next += 1
            }
            append(element)
        }
        append(contentsOf: rest[next...])
    }

    /// Removes `element` from the sorted deque.
    ///
    /// - Returns: Whether the deque contained the element.
    @discardableResult
    mutating func remove(_ element: Element) -> Bool {
        guard let place = place(of: element) else { return false }
        remove(at: place)
        return true
    }
}
