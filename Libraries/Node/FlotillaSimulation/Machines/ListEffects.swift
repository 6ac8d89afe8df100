import FlotillaMachine
import FlotillaWire

/// Emits the effects of `AppendList`, and tracks the effects whose results have not arrived yet.
///
/// Every result must arrive eventually, even if the leader changes. Once the appends stop, no timer or command should
/// therefore stay pending, and only nodes and live sessions should still be monitored.
struct ListEffects {
    /// A command that the state machine has submitted itself in response to an append, and that has not been applied
    /// yet.
    private struct Echo {
        /// The log index of the append that caused this self-submitted command.
        var place: LogIndex
        /// The reply to the append, which is deferred until this self-submitted command is applied, or 0 if the reply
        /// was not deferred.
        var reply: UInt64
    }

    /// The list keys that have a running timer.
    private(set) var timers: Set<UInt64> = []
    /// The sessions that the state machine monitors.
    private(set) var sessions: Set<UInt64> = []
    /// The nodes that the state machine monitors, by number, and whether each was last reported as up.
    private(set) var nodes: [UInt64: Bool] = [:]
    /// The log index of the last command for each key.
    private var places: [UInt64: LogIndex] = [:]
    /// The self-submitted commands that have not been applied yet, keyed by the appended element that caused each.
    private var echoes: [UInt64: Echo] = [:]
    /// How many commands differed from the original when they were read back from the log.
    private(set) var misreads: UInt64 = 0

    /// The number of self-submitted commands that have not been applied yet.
    var echoCount: Int { echoes.count }

    private static let timer = Duration.milliseconds(150)
    private static let handler = "appended"
    /// The number of nodes that the state machine may monitor, named `n1` to `n7`. In simulations with fewer nodes, the
    /// missing nodes are reported as down.
    static let nodeNumbers: UInt64 = 7

    // MARK: Emitting effects

    /// Emits the effects for a number that was appended to a list, which now has `length` elements.
    ///
    /// - Parameter previous: The preceding command for the same key.
    mutating func appended(
        _ command: AppendList.Command, length: Int, after previous: AppendList.Command?, at context: ApplyContext,
        effects: inout Effects
    ) {
        timers.insert(command.key)
        if command.element % 4 == 3 {
            effects.cancelTimer("\(command.key)")
            effects.setTimer("\(command.key)", at: context.time.advanced(by: Self.timer))
        } else {
            effects.setTimer("\(command.key)", after: Self.timer)
        }
        if let session = context.session {
            if sessions.insert(session.rawValue).inserted { effects.monitor(session) }
            effects.send(AppendList.Notice(element: command.element, place: context.index), to: session)
        }
        let node = command.element % Self.nodeNumbers + 1
        if nodes[node] == nil {
            nodes[node] = false
            effects.monitor(Self.name(of: node))
        } else if command.element % 16 == 7 {
            nodes[node] = nil
            effects.demonitor(Self.name(of: node))
        }
        let place = places.updateValue(context.index, forKey: command.key)
        // Each kind of effect is emitted for only some elements, so that the kinds occur in varying orders.
        if command.element % 4 == 1, let place, let previous { Self.check(previous, at: place, &effects) }
        if command.element % 4 == 2 { effects.call(Self.handler, Int64(command.element)) }
        if command.element % 8 == 3 { effects.tellAux(Int64(command.element)) }
        guard command.element % 4 == 0 else { return }
        let isLate = command.element % 8 == 0
        if isLate { effects.withholdReply() }
        echoes[command.element] = Echo(place: context.index, reply: isLate ? UInt64(length) : 0)
        effects.append(
            AppendList.Command(key: AppendList.Command.echo, element: command.element),
            reply: context.session.map { .notify($0, correlation: command.element) } ?? .none)
    }

    /// Reads a command back from the log and compares it with the original.
    private static func check(_ command: AppendList.Command, at place: LogIndex, _ effects: inout Effects) {
        effects.readLog([place]) { entries, effects in
            // Skip an entry that has been compacted away. Report an entry that differs or cannot be decoded.
            guard let entry = entries[0], (try? AppendList.Command(wholePiece: entry)) != command else { return }
            effects.append(AppendList.Command(key: AppendList.Command.misread, element: command.element))
        }
    }

    /// Emits the pending effects again. Called on a new leader, which does not inherit the previous leader's timers and
    /// monitors.
    func emitAgain(_ effects: inout Effects) {
        for key in timers.sorted() { effects.setTimer("\(key)", after: Self.timer) }
        for session in sessions.sorted() { effects.monitor(SessionID(session)) }
        for node in nodes.keys.sorted() { effects.monitor(Self.name(of: node)) }
        for element in echoes.keys.sorted() {
            effects.append(AppendList.Command(key: AppendList.Command.echo, element: element))
        }
    }

    static func name(of node: UInt64) -> NodeName {
        // A letter followed by a number is always a valid name.
        try! NodeName("n\(node)")
    }

    // MARK: Results

    /// Handles the application of a self-submitted command, and sends the deferred reply if there is one. Duplicates
    /// are ignored.
    mutating func echoed(_ element: UInt64, _ effects: inout Effects) {
        guard let echo = echoes.removeValue(forKey: element), echo.reply > 0 else { return }
        effects.reply(to: echo.place, Int64(echo.reply))
    }

    /// Counts a command that differed from the original when it was read back from the log.
    mutating func misread() { misreads += 1 }

    mutating func told(_ event: MachineEvent) {
        switch event {
        case .timeout(let name): if let key = UInt64(name) { timers.remove(key) }
        case .down(let session, _): sessions.remove(session.rawValue)
        case .nodeUp(let node): told(node, isUp: true)
        case .nodeDown(let node): told(node, isUp: false)
        case .versionChanged: break
        }
    }

    private mutating func told(_ node: NodeName, isUp: Bool) {
        // Ignore a late event for a node that is no longer monitored.
        guard let number = UInt64(node.description.dropFirst()), nodes[number] != nil else { return }
        nodes[number] = isUp
    }

    // MARK: Snapshots

    /// The whole state encoded as lists of numbers, which is the form that `AppendList`'s snapshots store.
    var parts: [[UInt64]] {
        [
            timers.sorted(), sessions.sorted(),
            nodes.keys.sorted().flatMap { [$0, nodes[$0] ?? false ? 1 : 0] },
            places.keys.sorted().flatMap { [$0, places[$0]?.rawValue ?? 0] },
            echoes.keys.sorted().flatMap { [$0, echoes[$0]?.place.rawValue ?? 0, echoes[$0]?.reply ?? 0] },
            misreads > 0 ? [misreads] : [],
        ]
    }

    /// Restores one element of `parts`, given its position.
    mutating func restore(_ part: Int, _ numbers: [UInt64]) throws(WireError) {
        let widths = [1, 1, 2, 2, 3, 1]
        guard widths.indices.contains(part), numbers.count % widths[part] == 0 else {
            throw WireError(.malformed, "\(numbers.count) numbers in part \(part)")
        }
        for start in stride(from: 0, to: numbers.count, by: widths[part]) {
            let key = numbers[start]
            switch part {
            case 0: timers.insert(key)
            case 1: sessions.insert(key)
            case 2: nodes[key] = numbers[start + 1] == 1
            case 3: places[key] = LogIndex(numbers[start + 1])
            case 4: echoes[key] = Echo(place: LogIndex(numbers[start + 1]), reply: numbers[start + 2])
            default: misreads = key
            }
        }
    }
}
