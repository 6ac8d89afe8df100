import FlotillaMachine
import FlotillaWire
import NIOCore

/// A base class that forwards all calls except `apply` to another state machine.
package class WrappedMachine: HostedMachine {
    package let machine: HostedMachine

    init(wrapping machine: HostedMachine) { self.machine = machine }

    package override func recognizes(_ command: UnsafeRawBufferPointer) -> Bool { machine.recognizes(command) }
    package override func check(
        _ command: ByteBuffer, at version: MachineVersion, isBelowLevel4: Bool, keepingFor header: EntryHeader?
    ) throws(WireError) {
        try machine.check(command, at: version, isBelowLevel4: isBelowLevel4, keepingFor: header)
    }
    package override func releaseDecodedCommands() -> Bool { machine.releaseDecodedCommands() }
    package override func answer(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? { try machine.answer(query, at: context, into: &buffer) }
    package override func answerFromMemory(
        _ query: ByteBuffer, entry: (LogIndex) -> ByteBuffer?, into buffer: inout ByteBuffer
    ) -> Bool { machine.answerFromMemory(query, entry: entry, into: &buffer) }
    package override func queryToRepeat(for query: ByteBuffer) -> ByteBuffer? { machine.queryToRepeat(for: query) }
    package override func entered(_ role: MachineRole, effects: inout Effects) {
        machine.entered(role, effects: &effects)
    }
    package override func tick(at time: LeaderTime, effects: inout Effects) {
        machine.tick(at: time, effects: &effects)
    }
    package override func installed(at index: LogIndex, replacing old: HostedMachine, effects: inout Effects) {
        machine.installed(at: index, replacing: (old as? WrappedMachine)?.machine ?? old, effects: &effects)
    }
    package override func tellAux(
        _ event: RawAuxEvent, at context: AuxContext, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? { try machine.tellAux(event, at: context, effects: &effects) }
    package override func freeze() -> StateSnapshot? { machine.freeze() }
    package override func restore(_ piece: ByteBuffer) throws(WireError) { try machine.restore(piece) }
    package override func restoreSessions(_ piece: ByteBuffer) throws(WireError) { try machine.restoreSessions(piece) }
    package override func finishRestore() throws(WireError) {
        try machine.finishRestore()
        lostFields = machine.lostFields
    }
    package override func mayGrow(_ command: ByteBuffer, at version: MachineVersion) -> Bool {
        machine.mayGrow(command, at: version)
    }
    package override func dropHistory(effects: inout Effects) { machine.dropHistory(effects: &effects) }
    package override var hasAux: Bool { machine.hasAux }
    package override var versions: ClosedRange<MachineVersion> { machine.versions }
    package override var hasComparableSnapshots: Bool { machine.hasComparableSnapshots }
    package override var sessions: SessionTable { machine.sessions }
    package override var overview: [NamedValue] { machine.overview }
    package override var estimatedLiveBytes: Int? { machine.estimatedLiveBytes }
    package override var estimatedMemoryBytes: Int? { machine.estimatedMemoryBytes }
    package override var historyBytes: Int { machine.historyBytes }
}

/// A state machine wrapper that delegates `apply` to a closure.
package final class InterceptedMachine: WrappedMachine {
    package typealias Apply = (ByteBuffer, inout MachineVersion, inout Replies?, inout Effects) throws(MachineFailure)
        -> (index: LogIndex, term: Term)

    private let body: Apply

    package init(_ machine: HostedMachine, apply: @escaping Apply) {
        body = apply
        super.init(wrapping: machine)
    }

    package override func apply(
        _ entries: ByteBuffer, version: inout MachineVersion, replies: inout Replies?, effects: inout Effects
    ) throws(MachineFailure) -> (index: LogIndex, term: Term) { try body(entries, &version, &replies, &effects) }
}
