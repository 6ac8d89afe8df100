import FlotillaEmbeddedKit

struct Journal: CodableMachine {
    var lines = 0
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ line: String, at context: ApplyContext, effects: inout Effects) { lines += 1 }
    func answer(_ query: Nothing, at context: QueryContext) -> Int { lines }

    // `Aux` counts the calls. A call names an index of the log, and gets the line there.
    static func makeAux(configuration: MachineConfiguration) -> Int { 0 }
    func handle(
        _ event: AuxEvent<LogIndex>, aux: inout Int, at context: AuxContext, effects: inout Effects
    ) -> String? {
        guard case .call(let index) = event else { return nil }
        aux += 1
        effects.reply(fromLog: [index]) { entries in entries[0].flatMap { try? String(wholePiece: $0) } ?? "gone" }
        return nil
    }
}
