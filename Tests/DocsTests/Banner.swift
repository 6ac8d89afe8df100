import FlotillaEmbeddedKit

/// The state machine of docs/build/messages.md.
struct Banner: CodableMachine {
    enum Command: FlotillaCodable {
        case watch
        case set(text: String)
    }
    typealias Message = String
    var text = ""
    var watchers: [SessionID] = []
    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> String {
        switch command {
        case .watch:
            guard let session = context.session, !watchers.contains(session) else { break }
            watchers.append(session)
            effects.monitor(session)
        case .set(let new):
            text = new
            for session in watchers { effects.send(text, to: session) }
            effects.call("audit", text)
        }
        return text
    }
    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        if case .down(let session, _) = event { watchers.removeAll { $0 == session } }
    }
    func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for session in watchers { effects.monitor(session) }
    }
    func answer(_ query: Nothing, at context: QueryContext) -> String { text }
}
