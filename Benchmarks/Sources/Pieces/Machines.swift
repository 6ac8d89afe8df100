import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Benchmarks applying a committed command to a state machine, which every member does.
let machinePieces = [
    Piece(name: "apply-put") { count in apply(count, to: MachineHost(KeyValue())) { $0.put($1, into: &$2) } },
    Piece(name: "apply-put-in-session") { count in
        apply(count, to: MachineHost(KeyValue()), inSession: true) { $0.put($1, into: &$2) }
    },
    Piece(name: "apply-add") { count in apply(count, to: MachineHost(Counter())) { $0.add(into: &$2) } },
    Piece(name: "apply-add-in-session") { count in
        apply(count, to: MachineHost(Counter()), inSession: true) { $0.add(into: &$2) }
    },
]

private func apply(
    _ count: Int, to machine: HostedMachine, inSession: Bool = false,
    _ write: (inout Commands, Int, inout ByteBuffer) -> Void
) {
    var version: MachineVersion = 0
    var replies: Replies? = Replies()
    var effects = Effects()
    var run = EntryRun()
    var commands = Commands(session: inSession ? 1 : nil)
    var body = ByteBuffer()

    func applyRun() {
        replies?.removeAll()
        measured {
            _ = must { try machine.apply(run.bytes, version: &version, replies: &replies, effects: &effects) }
        }
        check(replies?.refused.isEmpty ?? false, "a command was refused")
        run.clear()
    }

    // Register the session in the first entry. A session's ID is the index of that entry, so the commands use ID 1.
    run.append(ByteBuffer(), as: .sessionRegister)
    applyRun()
    for number in 0..<count {
        body.clear()
        write(&commands, number, &body)
        run.append(body)
        if (number + 1) % batchSize == 0 || number + 1 == count { applyRun() }
    }
}
