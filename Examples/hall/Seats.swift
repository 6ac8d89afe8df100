import FlotillaKit

/// The seats of a hall. You hold a seat for a minute, and can buy it in that time.
struct Seats: CodableMachine {
    enum Command: FlotillaCodable {
        case hold(seat: String, by: String)
        case buy(seat: String, by: String)
    }
    var held: [String: String] = [:]
    var sold: [String: String] = [:]
    var deadlines: [String: LeaderTime] = [:]  // each new leader sets these timers again
    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
        switch command {
        case .hold(let seat, let name):
            guard held[seat] == nil, sold[seat] == nil else { return false }
            (held[seat], deadlines[seat]) = (name, context.time + .seconds(60))
            effects.setTimer(seat, at: context.time + .seconds(60))
        case .buy(let seat, let name):
            guard held[seat] == name else { return false }
            (held[seat], deadlines[seat], sold[seat]) = (nil, nil, name)
        }
        return true
    }
    mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        if case .timeout(let seat) = event { (held[seat], deadlines[seat]) = (nil, nil) }
    }
    func answer(_ seat: String, at context: QueryContext) -> String? { held[seat] ?? sold[seat] }
}
