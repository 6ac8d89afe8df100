import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The placeholder for a state machine that a worker thread is using.
///
/// The placeholder describes the state at the start of the job, and forwards only the calls that depend on the type of
/// the state machine. All other calls trap, so that a missing check of `isLent` cannot cause a data race.
package final class LentMachine: HostedMachine {
    /// The state machine, which the event loop must not access while a job is running.
    package let original: HostedMachine
    private var table = SessionTable()
    private var sizes: (live: Int?, memory: Int?, history: Int) = (nil, nil, 0)
    private var values: [NamedValue] = []
    private var valuesExpiry = Instant(nanoseconds: 0)

    init(_ original: HostedMachine) {
        self.original = original
        super.init()
        lostFields = original.lostFields
    }

    /// Copies the values that the event loop may need during the next job.
    func update(at now: Instant) {
        table = original.sessions.withoutReplies(reusing: table)
        sizes = (original.estimatedLiveBytes, original.estimatedMemoryBytes, original.historyBytes)
        // An overview can be too slow to compute for every job.
        if valuesExpiry <= now { (values, valuesExpiry) = (original.overview, now + .seconds(1)) }
    }

    package override var sessions: SessionTable { table }
    package override var overview: [NamedValue] { values }
    package override var estimatedLiveBytes: Int? { sizes.live }
    package override var estimatedMemoryBytes: Int? { sizes.memory }
    package override var historyBytes: Int { sizes.history }

    package override var hasAux: Bool { original.hasAux }
    package override var versions: ClosedRange<MachineVersion> { original.versions }
    package override var hasComparableSnapshots: Bool { original.hasComparableSnapshots }
    package override func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { original.recognizes(command) }
    package override func check(
        _ command: ByteBuffer, at version: MachineVersion, isBelowLevel4: Bool, keepingFor header: EntryHeader?
    ) throws(WireError) {
        try original.check(command, at: version, isBelowLevel4: isBelowLevel4, keepingFor: nil)
    }

    package override func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? { fail() }
    package override func freeze() -> StateSnapshot? { fail() }
    package override func entered(_ role: MachineRole, effects: inout Effects) { fail() }
    package override func tick(at time: LeaderTime, effects: inout Effects) { fail() }
    package override func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool { fail() }
    package override func dropHistory(effects: inout Effects) { fail() }
    package override func tellAux(
        _ event: RawAuxEvent, at context: AuxContext, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? { fail() }

    private func fail(_ call: String = #function) -> Never {
        preconditionFailure("\(call) needs a state machine that a worker thread is using")
    }
}

extension HostedServer {
    /// Whether a worker thread is using the member's state machine. `applied`, `appliedTerm`, `machineVersion` and
    /// `machine` then describe the state at the start of the job.
    package var isLent: Bool { !isPlain && machine === lentMachine }

    /// Replaces the state machine with its placeholder, and returns the state machine.
    func lendMachine(at now: Instant) -> HostedMachine {
        let placeholder = lentMachine ?? LentMachine(machine)
        call(.statistics) { _ in placeholder.update(at: now) }
        (lentMachine, machine) = (placeholder, placeholder)
        return placeholder.original
    }
}
