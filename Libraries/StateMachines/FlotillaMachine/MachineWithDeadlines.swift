import FlotillaWire
import NIOCore

/// A state machine whose timers are stored in its state, so that they survive restarts and leader changes.
public protocol MachineWithDeadlines: StateMachine {
    /// The time at which each running timer fires, by timer name. A name can have at most 255 bytes.
    ///
    /// A new leader sets all of these timers. After the state changes, the leader reads the deadlines again within one
    /// second, plus one second for every 10,000 deadlines. Call `Effects.setTimer` as well if a timer must not fire
    /// that late.
    ///
    /// A deadline that is still listed after its timeout has been handled fires again.
    var deadlines: [String: LeaderTime] { get }
}

/// Keeps a leader's timers synchronised with the `deadlines` property of its state machine.
@usableFromInline
struct DeadlineTimers {
    /// The average number of deadlines that may be read per tick. With more deadlines, reads are spaced over several
    /// ticks.
    private static let deadlinesPerTick = 10_000
    /// The maximum number of expired deadlines that are set again per tick. The limit prevents a state machine that
    /// never removes its deadlines from flooding its log with timeouts.
    private static let repeatsPerTick = 4

    /// The state machine's deadlines at the time of the last `follow(_:effects:)` call.
    private var listed: [String: LeaderTime] = [:]
    /// The timers that the state machine has set or cancelled through effects since `listed` was read.
    private var settings: [String: Effect.TimerSetting] = [:]
    /// The timers that have fired and have not been set again, with the log index of each timeout entry.
    private var fired: [String: LogIndex] = [:]
    private var isChanged = false
    private var ticksToSkip = 0

    /// Records the timeout events in `entries`. Called before the entries are applied.
    @usableFromInline
    mutating func noteTimeouts(in entries: ByteBuffer) {
        guard !listed.isEmpty || !settings.isEmpty else { return }
        var rest = entries
        while rest.readableBytes >= EntryHeader.byteCount,
            let header = rest.withUnsafeReadableBytes({ $0.baseAddress.flatMap(EntryHeader.loadTrusted) })
        {
            let body = rest.readerIndex + EntryHeader.byteCount
            if header.kind == .timeout, case .timeout(let name)? = machineEvent(header, rest, at: body) {
                fired[name] = header.index
                settings[name] = nil
            }
            rest.moveReaderIndex(forwardBy: min(header.entryLength, rest.readableBytes))
        }
    }

    /// Records that the state machine's deadlines may have changed, and remembers the timers that are set or cancelled
    /// in `effects.list[start...]`.
    @usableFromInline
    mutating func note(_ effects: Effects, from start: Int) {
        isChanged = true
        for case .timer(let name, let setting) in effects.list[start...] { settings[name] = setting }
    }

    /// Advances by one tick.
    ///
    /// - Returns: Whether the caller should now read the deadlines and pass them to `follow(_:effects:)`.
    mutating func tick() -> Bool {
        guard ticksToSkip > 0 else { return isChanged }
        ticksToSkip -= 1
        return false
    }

    /// Sets timers for new or changed deadlines, and cancels the timers of deadlines that have been removed.
    mutating func follow(_ deadlines: [String: LeaderTime], effects: inout Effects) {
        let gone = listed.keys.filter { deadlines[$0] == nil && settings[$0] == nil }
        for name in gone.sorted() { effects.cancelTimer(name) }
        fired = fired.filter { name, _ in
            settings[name] == nil && listed[name] != nil && deadlines[name] == listed[name]
        }
        for (name, _) in fired.sorted(by: { $0.value < $1.value }).prefix(Self.repeatsPerTick) {
            fired[name] = nil
            listed[name] = nil
        }
        let missing = deadlines.filter { name, time in
            switch settings[name] {
            case .at(let set)?: set != time
            case .after?: false
            case .never?: true
            case nil: listed[name] != time
            }
        }
        for (name, time) in missing.sorted(by: { $0.key < $1.key }) { effects.setTimer(name, at: time) }
        listed = deadlines
        settings = [:]
        isChanged = false
        ticksToSkip = deadlines.count / Self.deadlinesPerTick
    }
}
