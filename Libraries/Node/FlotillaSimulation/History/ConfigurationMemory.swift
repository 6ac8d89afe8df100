/// The configurations that a linearizability search has visited. Here, a configuration is a set of linearized
/// ("placed") operations and the resulting model state.
///
/// The search can skip a configuration if a visited configuration has the same state, the same required operations, and
/// a subset of its optional operations (those with unknown outcome). Every continuation of the new configuration is
/// also a continuation of the visited configuration.
struct ConfigurationMemory<State: Hashable> {
    private let requiredWords: Int
    private let words: Int
    private var newest: [UInt64: Int] = [:]
    private var older: [Int] = []
    private var states: [State] = []
    private var bits: [UInt64] = []

    /// Creates an empty cache. Each set of linearized operations is a bitmap of `words` words, of which the first
    /// `requiredWords` are for operations that must take effect.
    init(requiredWords: Int, words: Int) {
        self.requiredWords = requiredWords
        self.words = words
    }

    /// Records a search configuration, unless a visited configuration makes it redundant. `hash` must depend only on
    /// the required operations in `placed`.
    ///
    /// - Returns: Whether the configuration was recorded, and therefore needs to be explored.
    mutating func insert(_ state: State, placed: [UInt64], hash: UInt64) -> Bool {
        let slot = hash ^ UInt64(bitPattern: Int64(state.hashValue))
        var known = newest[slot] ?? -1
        while known >= 0 {
            if states[known] == state && isAsGood(known, as: placed) { return false }
            known = older[known]
        }
        older.append(newest.updateValue(states.count, forKey: slot) ?? -1)
        states.append(state)
        bits.append(contentsOf: placed)
        return true
    }

    private func isAsGood(_ known: Int, as placed: [UInt64]) -> Bool {
        let start = known * words
        for word in 0..<requiredWords where bits[start + word] != placed[word] { return false }
        for word in requiredWords..<words where bits[start + word] & ~placed[word] != 0 { return false }
        return true
    }
}
