extension TreePattern {
    private typealias Text = ArraySlice<UInt8>

    /// Returns whether the entire path matches the pattern.
    public func matches(_ path: TreePath) -> Bool {
        var steps = 0
        return matches(Self.parts(of: path.key), &steps)
    }

    /// Returns whether a scan should include `key`. Keys that exceed the path length limit are always included, because
    /// matching them could take too long.
    ///
    /// - Parameter next: After a mismatch, set to the next key that could match, if the scan can skip ahead.
    func mayMatch(_ key: Tree.Key, next: inout Tree.Key?, _ budget: inout TreeBudget) -> Bool {
        guard key.bytes.count <= Tree.Limits.pathBytes else { return true }
        let texts = Self.parts(of: key)
        var steps = 4 * texts.count
        defer { budget.records -= steps / 128 }
        if matches(texts, &steps) { return true }
        next = nextCandidate(after: key, texts, &steps)
        return false
    }

    private static func parts(of key: Tree.Key) -> [Text] {
        key.bytes.split(separator: TreeInterpolation.slash, omittingEmptySubsequences: false)
    }

    private func nextCandidate(after key: Tree.Key, _ texts: [Text], _ steps: inout Int) -> Tree.Key? {
        for (part, text) in zip(parts, texts) {
            if part == Self.anyParts { return nil }
            if Self.matches(part, text, &steps) { continue }
            let fixed = TreeInterpolation.bytes(of: part.prefix { $0 != TreeInterpolation.wildcard })
            let lowest = Tree.Key(key.bytes[..<text.startIndex] + fixed)
            if key < lowest { return lowest }
            // Skip the subtree of the mismatched path component. If the component sorts after the pattern's literal
            // text before the wildcard, no later sibling can match either, so skip the parent's whole subtree.
            return key.endOfSubtree(at: text.starts(with: fixed) ? text.startIndex : max(0, text.startIndex - 1))
        }
        return texts.count > parts.count ? key.endOfSubtree(at: texts[parts.count - 1].startIndex) : nil
    }

    private func matches(_ texts: [Text], _ steps: inout Int) -> Bool {
        Self.match(parts.indices, texts.indices, isWild: { parts[$0] == Self.anyParts }, width: { _ in 1 }) {
            steps += 4
            return Self.matches(parts[$0], texts[$1], &steps)
        }
    }

    /// Matches one path component. A wildcard consumes an escape sequence as a whole.
    private static func matches(_ part: Part, _ text: Text, _ steps: inout Int) -> Bool {
        match(
            part.indices, text.indices, isWild: { part[$0] == TreeInterpolation.wildcard },
            width: { TreeInterpolation.escapedByte(at: text[$0...]) == nil ? 1 : 3 },
            areEqual: {
                steps += 1
                return part[$0] == UInt16(text[$1])
            })
    }

    /// Matches a sequence of bytes or path components, which the closures access by index. A mismatch backtracks only
    /// to the most recent wildcard, so the running time is bounded by the product of the two lengths.
    @inline(__always)
    private static func match(
        _ pattern: Range<Int>, _ text: Range<Int>, isWild: (Int) -> Bool, width: (Int) -> Int,
        areEqual: (Int, Int) -> Bool
    ) -> Bool {
        var at = (pattern: pattern.lowerBound, text: text.lowerBound)
        var retry: (pattern: Int, text: Int)?
        while at.text < text.upperBound {
            if at.pattern < pattern.upperBound, isWild(at.pattern) {
                at.pattern += 1
                if at.pattern == pattern.upperBound { return true }
                retry = at
            } else if at.pattern < pattern.upperBound, areEqual(at.pattern, at.text) {
                at = (at.pattern + 1, at.text + 1)
            } else if let last = retry {
                at = (last.pattern, last.text + width(last.text))
                retry = at
            } else {
                return false
            }
        }
        return (at.pattern..<pattern.upperBound).allSatisfy(isWild)
    }
}
