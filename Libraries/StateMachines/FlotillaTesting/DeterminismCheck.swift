import FlotillaMachine
import FlotillaSimulation
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Detects non-determinism by comparing the replies and states of a test cluster's members after each entry. Each entry
/// is also applied to a *twin*, which is a copy of the state that has been restored from a snapshot.
///
/// The class is `@unchecked Sendable` because a test cluster runs only on the thread of its test.
final class DeterminismCheck: @unchecked Sendable {
    /// The reply and the state that a member produced for one entry. The first outcome for each state machine type is
    /// the reference for the other members.
    private struct Outcome {
        var member = ""
        var reply: ByteBuffer?
        var state: StoredState?
    }

    private struct Mistake: Error { var text: String }

    /// Copies of a member's state from before an entry was applied, including a state machine restored from a snapshot.
    private struct Twin {
        var machine: HostedMachine
        var version: MachineVersion
        var original: Any?
        var stored: StoredState
        /// A snapshot that is captured before the entry but encoded after it, as a background job would encode it.
        var frozen: StateSnapshot?
    }

    private static let causes = "Look for a clock, a random number, a UUID, or the order of a Set or a Dictionary"
    /// The average number of state bytes that the check may encode per applied log entry. Without this budget, encoding
    /// the state after every entry would make long tests take quadratic time.
    private static let bytesPerEntry = 128

    var isEnabled = true
    let storage = StorageCheck()
    /// All applied entries, each with the version and the sessions that preceded it. The check keeps its own copy
    /// because members compact their logs.
    private var log: [(entry: ByteBuffer, version: MachineVersion, sessions: SessionTable?)] = []
    private var outcomes: [ObjectIdentifier: [LogIndex: Outcome]] = [:]
    private var spareBytes = 256 << 10
    /// The description of the first problem found. Later problems are ignored, because they may be consequences of the
    /// first.
    private var mistake: String?

    func throwIfMistaken() throws(FlotillaError) {
        if isEnabled, let mistake { throw FlotillaError(.internalError, mistake) }
        try storage.throwIfBroken()
    }

    func forgetMistake() { mistake = nil }

    /// Returns the registry for a member's node, with a state machine that runs the determinism checks on every entry.
    func registry(of code: MachineCode, for member: Int) -> MachineRegistry {
        var registry = MachineRegistry()
        registry.register(TestCaller.machineName, versions: code.versions) { [self] _ in
            let machine = try code.make()
            return InterceptedMachine(machine) { [self] (entries, version, replies, effects) throws(MachineFailure) in
                var rest = entries
                var last = (index: LogIndex.zero, term: Term.zero)
                while rest.readableBytes > 0 {
                    let entry = rest.readEntries(atMost: 1)
                    last = try apply(entry, to: machine, code, of: member, &version, &replies, &effects)
                }
                return last
            }
        }
        return registry
    }

    /// Compares a member's state with the state that was recorded for `index`, regardless of the encoding budget.
    ///
    /// - Returns: The member's encoded state, or `nil` if the checks are not running or no snapshot can be taken.
    @discardableResult
    func compareState(of member: Int, _ machine: HostedMachine, _ code: MachineCode, at index: LogIndex) -> StoredState?
    {
        var state: StoredState?
        look {
            state = try StoredState(of: machine)
            // The other checks report a snapshot that cannot be restored.
            if let state, let restored = try? code.restore(state) { storage.compare(machine, with: restored, code) }
            try record(Outcome(member: "member \(member)", state: state), of: machine, code, at: index) {
                "entry \(index)"
            }
        }
        return state
    }

    /// Returns whether any member has applied an entry with the state machine type `code`.
    func hasRun(_ code: MachineCode) -> Bool { outcomes[code.id] != nil }

    /// Returns the recorded states of `code` at its highest version, in log order, excluding the state after the last
    /// entry.
    func earlierStates(of code: MachineCode) -> [StoredState] {
        log.indices.filter { log[$0].version == code.versions.upperBound }
            .compactMap { outcomes[code.id]?[LogIndex(UInt64($0))]?.state }
    }

    /// Replays the whole log with the new `code`, as a member without a snapshot would, and throws if the replies or
    /// states differ from those of `old`.
    ///
    /// - Parameter isRollback: Whether the cluster has run `code` before. States are then compared only at the active
    ///   version, because `old` may have dropped a field that only earlier versions use.
    func checkReplay(by code: MachineCode, after old: MachineCode, isRollback: Bool) throws(FlotillaError) {
        // If the replay fails, report its error instead of a difference between members that was recorded before the
        // replay, because the replay identifies the cause more precisely.
        let earlier = mistake.take()
        look { try replay(by: code, after: old, comparingStatesFrom: isRollback ? old.versions.upperBound : 0) }
        mistake = mistake ?? earlier
        try throwIfMistaken()
    }

    private func apply(
        _ entry: ByteBuffer, to machine: HostedMachine, _ code: MachineCode, of member: Int,
        _ version: inout MachineVersion,
        _ replies: inout Replies?, _ effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) {
        let index = entry.withUnsafeReadableBytes { $0.baseAddress.flatMap(EntryHeader.loadTrusted) }?.index ?? .zero
        let known = outcomes[code.id]?[index]
        if index.rawValue == log.count + 1 {
            spareBytes += Self.bytesPerEntry
            log.append((ByteBuffer(bytes: entry.readableBytesView), version, spareBytes > 0 ? machine.sessions : nil))
        }
        var twin: Twin?
        look {
            guard known == nil, spareBytes > 0, let state = try StoredState(of: machine) else { return }
            spareBytes -= state.byteCount
            let restored = try code.restore(state, sessions: machine.sessions)
            storage.compare(machine, with: restored, code)
            twin = Twin(
                machine: restored, version: version,
                original: code.state(machine), stored: state, frozen: machine.freeze())
        }
        let (last, reply) = try machine.applyKeepingReply(entry, &version, &replies, &effects)
        look { [version] in
            func cause() -> String { code.describe(entry, at: version) }
            let needsState = twin != nil || known?.state != nil
            let own = Outcome(
                member: "member \(member)", reply: reply, state: needsState ? try StoredState(of: machine) : nil)
            if let twin { try compare(own, with: twin, code, applying: entry, cause) }
            try record(own, of: machine, code, at: index, cause)
        }
        return last
    }

    private func look(_ body: () throws -> Void) {
        guard isEnabled, mistake == nil else { return }
        do { try body() } catch {
            mistake = (error as? Mistake)?.text ?? "the state does not survive a snapshot: \(error)"
        }
    }

    private func record(
        _ own: Outcome, of machine: HostedMachine, _ code: MachineCode, at index: LogIndex, _ cause: () -> String
    ) throws {
        guard let first = outcomes[code.id]?[index] else { return outcomes[code.id, default: [:]][index] = own }
        if first.state == nil { outcomes[code.id]?[index]?.state = own.state }
        guard let found = try difference(first, own, of: machine, code) else { return }
        let second = own.member == first.member ? "its replay of the log" : own.member
        throw Mistake(
            text:
                "\(code.name) is not deterministic. After \(cause()), \(first.member) and \(second) have \(found). \(Self.causes)"
        )
    }

    private func compare(
        _ own: Outcome, with twin: Twin,
        _ code: MachineCode,
        applying entry: ByteBuffer, _ cause: () -> String
    ) throws {
        let late = Outcome(state: try StoredState(twin.frozen))
        if let found = try difference(Outcome(state: twin.stored), late, of: twin.machine, code) {
            throw Mistake(
                text:
                    "Two snapshots of \(code.name) from before \(cause()) have \(found). Look for a class in the state, or "
                    + "an encode(to:) that is not deterministic")
        }
        let restored = code.state(twin.machine)
        var version = twin.version
        var replies: Replies?
        var effects = Effects()
        let reply = try twin.machine.applyKeepingReply(entry, &version, &replies, &effects).reply
        let other = Outcome(reply: reply, state: try StoredState(of: twin.machine))
        guard let found = try difference(own, other, of: twin.machine, code) else { return }
        let lost = ValueDifference.first(between: twin.original, and: restored)
        throw Mistake(
            text:
                "\(code.name) is not deterministic. After \(cause()), \(own.member) and a copy from a snapshot have \(found). "
                + (lost.map { "The snapshot had changed the state: \($0)" } ?? Self.causes))
    }

    private func replay(by code: MachineCode, after old: MachineCode, comparingStatesFrom first: MachineVersion) throws
    {
        var running: HostedMachine? = try code.make()
        for (position, (entry, before, sessions)) in log.enumerated() {
            // The new code may have dropped support for old versions and for commands that snapshots have replaced.
            // After an entry that the new code cannot apply, resume the replay from a state that the old code recorded
            // at a later index.
            if running == nil, code.versions.contains(before), let sessions {
                running = outcomes[old.id]?[LogIndex(UInt64(position))]?.state.flatMap {
                    try? code.restore($0, sessions: sessions)
                }
            }
            var version = before
            var replies: Replies?
            var effects = Effects()
            guard let machine = running.take(), code.versions.contains(before) || !old.versions.contains(before),
                let (last, reply) = try? machine.applyKeepingReply(entry, &version, &replies, &effects)
            else { continue }
            running = machine
            guard let earlier = outcomes[old.id]?[last.index] else { continue }
            // Load the old code's state with the new code, and decode the new code's reply with the old code, so that
            // the comparison ignores fields that exist in only the old or only the new code.
            let converted = try earlier.state.flatMap { try? code.restore($0) }.flatMap(StoredState.init(of:))
            let own = Outcome(
                member: "a replay", reply: reply, state: converted == nil ? nil : try StoredState(of: machine))
            if outcomes[code.id]?[last.index]?.state == nil { outcomes[code.id, default: [:]][last.index] = own }
            let seen = Outcome(reply: old.reply(reply)?.bytes)
            guard
                let found = try difference(Outcome(state: version >= first ? converted : nil), own, of: machine, code)
                    ?? difference(earlier, seen, of: machine, old)
            else { continue }
            let advice =
                last.index == 1
                ? "Keep the initial values of existing fields. A new optional field must start as nil, and any other new "
                    + "field must start with the same value on every member"
                : "Add a version, and keep the old behaviour while `context.machineVersion` is below it. "
                    + "Until then, a new field must keep its initial value"
            throw Mistake(
                text:
                    "\(code.name) changes what the log means. After \(code.describe(entry, at: version)), the old and the "
                    + "new code have \(found). \(advice)")
        }
    }

    private func difference(
        _ left: Outcome, _ right: Outcome, of machine: HostedMachine, _ code: MachineCode
    ) throws -> String? {
        func words(_ subject: String, _ left: Any?, _ right: Any?) -> String {
            "different \(subject) (\(ValueDifference.first(between: left, and: right)?.description ?? "in their bytes only"))"
        }
        var found: [String] = []
        if let ours = left.reply, let theirs = right.reply, ours != theirs {
            found.append(words("replies", code.reply(ours), code.reply(theirs)))
        }
        if machine.hasComparableSnapshots, let ours = left.state, let theirs = right.state, ours != theirs {
            found.append(words("states", code.state(try code.restore(ours)), code.state(try code.restore(theirs))))
        }
        return found.isEmpty ? nil : found.joined(separator: " and ")
    }
}

extension HostedMachine {
    /// Applies one entry and returns its reply, even if `replies` does not store replies.
    fileprivate func applyKeepingReply(
        _ entry: ByteBuffer, _ version: inout MachineVersion, _ replies: inout Replies?, _ effects: inout Effects
    ) throws(MachineFailure) -> (last: (index: LogIndex, term: Term), reply: ByteBuffer) {
        let areKept = replies?.areKept ?? false
        var all = areKept ? replies.take() : Replies()
        defer { if areKept { replies = all } else if let all { replies?.add(all) } }
        let start = all?.bytes.readableBytes ?? 0
        let last = try apply(entry, version: &version, replies: &all, effects: &effects)
        return (last, ByteBuffer(bytes: (all?.bytes ?? ByteBuffer()).readableBytesView.dropFirst(start)))
    }
}

extension WireCodable {
    fileprivate var bytes: ByteBuffer {
        var buffer = ByteBuffer()
        encode(into: &buffer)
        return buffer
    }
}
