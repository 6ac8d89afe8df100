import FlotillaCoding
import FlotillaMachine

/// The example of FlotillaCoding.docc.
enum FlotillaCodingPage {
    struct Usernames: CodableMachine {
        enum Command: FlotillaCodable { case claim(name: String) }
        var taken: Set<String> = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
            guard case .claim(let name) = command else { return false }
            return taken.insert(name).inserted
        }
        func answer(_ name: String, at context: QueryContext) -> Bool { taken.contains(name) }
    }
}
