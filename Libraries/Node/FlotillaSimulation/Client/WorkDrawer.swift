/// Generates random commands and queries for the simulated clients. To provoke and expose conflicts, the workload uses
/// few keys, unique values, and conditional puts on the index that was seen last.
final class WorkDrawer {
    private var random: Randomness
    private let keys: Int
    private var lastValue: UInt64 = 0
    /// The number of amounts generated so far for each counter cluster. Each amount is a different power of two, so a
    /// total shows which additions were applied.
    private var amounts: [Int: Int] = [:]
    /// The indexes at which clients last saw a key's value, by cluster and key.
    private var seen: [Int: [Int: UInt64]] = [:]

    init(seed: UInt64, keys: Int) {
        random = .of("work", seed: seed)
        self.keys = keys
    }

    private static let amountsMax = 60

    /// Returns a random command or query for a cluster that runs the named state machine.
    ///
    /// - Parameter progress: The elapsed part of the run, in thousandths.
    func draw(for machine: String, cluster: Int, progress: Int) -> ClientWork {
        lastValue += 1
        let key = random.number(0...(keys - 1))
        let die = random.number(0...99)
        switch machine {
        case "counter":
            let used = amounts[cluster] ?? 0
            // Each addition to the counter needs a different power of two, and only 60 are available, so spread the
            // additions over the whole simulation.
            guard die < 60, used < max(4, Self.amountsMax * progress / 1_000), used < Self.amountsMax else {
                return .total
            }
            amounts[cluster] = used + 1
            return .add(amount: 1 << Int64(used), mark: lastValue)
        case "list": return die < 60 ? .append(key: key, element: lastValue) : .read(key: key)
        default:
            if die < 35 { return .put(key: key, value: lastValue, ifIndex: nil) }
            if die < 55 { return .put(key: key, value: lastValue, ifIndex: seen[cluster]?[key] ?? 0) }
            return die < 65 ? .delete(key: key) : .get(key: key)
        }
    }

    /// Records the log index of a key's value from a response, for use in later conditional puts.
    func learn(_ work: ClientWork, _ answer: ClientAnswer, cluster: Int) {
        switch (work, answer) {
        case (.put(let key, _, _), .stored(let index)), (.get(let key), .item(_, let index)),
            (.put(let key, _, _), .conflict(current: let index?)):
            seen[cluster, default: [:]][key] = index
        case (.get(let key), .absent), (.delete(let key), .deleted), (.put(let key, _, _), .conflict(current: nil)):
            seen[cluster, default: [:]][key] = 0
        default: break
        }
    }

    /// Returns a write that every cluster must accept once the faults have healed.
    func lastWrite(to machine: String) -> ClientWork {
        lastValue += 1
        switch machine {
        // This amount exceeds all the random amounts, so any total that includes it was read at the end of the run.
        case "counter": return .add(amount: 1 << 61, mark: lastValue)
        case "list": return .append(key: 0, element: lastValue)
        default: return .put(key: 0, value: lastValue, ifIndex: nil)
        }
    }

    /// Returns the query that reads the final value of a key, or a counter's total.
    static func lastWord(of machine: String, key: Int) -> ClientWork {
        switch machine {
        case "counter": .total
        case "list": .read(key: key)
        default: .get(key: key)
        }
    }
}
