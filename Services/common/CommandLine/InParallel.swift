/// Runs `body` for each element, at most `limit` at a time, and returns the results in the order of the elements.
///
/// - Throws: the first error. The tasks that are still running are then cancelled.
package func inParallel<Element: Sendable, Result: Sendable>(
    _ elements: [Element], atOnce limit: Int = 64, _ body: @escaping @Sendable (Element) async throws -> Result
) async throws -> [Result] {
    try await withThrowingTaskGroup(of: (Int, Result).self) { group in
        var results: [Result?] = Array(repeating: nil, count: elements.count)
        for (place, element) in elements.enumerated() {
            if place >= limit, let (place, result) = try await group.next() { results[place] = result }
            group.addTask { (place, try await body(element)) }
        }
        for try await (place, result) in group { results[place] = result }
        return results.compactMap { $0 }
    }
}
