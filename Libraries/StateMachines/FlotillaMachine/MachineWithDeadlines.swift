import FlotillaWire
import NIOCore

/// A state machine whose timers are stored in its state, so that they survive restarts and leader changes.
public protocol MachineWithDeadlines: StateMachine {
    /// The running timers: their names, of at most 255 bytes, and when they fire.
    ///
    /// A new leader sets all of them. After a change of the state, the leader reads them again within a second, and a
    /// second later for each 10,000 of them. So call `Effects.setTimer` as well if a timer must not fire so late.
    ///
    /// A deadline that is still there after its timeout was handled fires again.
    var deadlines: [String: LeaderTime] { get }
}

/// Keeps the timers of a leader in line with its machine's deadlines.
@usableFromInline
struct DeadlineTimers {
    /// Reading so many deadlines is allowed for each tick, on average.
    private static let deadlinesPerTick = 10_000
    /// So many deadlines fire again in a tick. A machine that never removes its deadlines must not flood its log.
    private static let repeatsPerTick = 4

    /// The deadlines as they were last read.
    private var listed: [String: LeaderTime] = [:]
    /// What the machine has done to timers by itself since then.
    private var settings: [String: Effect.TimerSetting] = [:]
    /// The timers that have fired and were not set again, with the index of their timeout.
    private var fired: [String: LogIndex] = [:]
    private var isChanged = false
    private var ticksToSkip = 0

    /// Notes which timers have fired in entries that are about to be applied.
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

    /// Notes that the state may have changed, with these effects.
    @usableFromInline
    mutating func note(_ effects: Effects, from start: Int) {
        isChanged = true
        for case .timer(let name, let setting) in effects.list[start...] { settings[name] = setting }
    }

    /// Called at each tick.
    ///
    /// - Returns: whether to read the deadlines now.
    mutating func tick() -> Bool {
        guard ticksToSkip > 0 else { return isChanged }
        ticksToSkip -= 1
        return false
    }

    /// Sets the timers that are new or changed, and cancels those that are not listed any more.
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
