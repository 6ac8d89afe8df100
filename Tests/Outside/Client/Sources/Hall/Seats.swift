import FlotillaKit

/// A state machine for seat reservations. A customer can hold a seat for a minute, and buy the seat during that time.
public struct Seats: CodableMachine {
    public enum Command: FlotillaCodable {
        case hold(String, by: String)
        case buy(String, by: String)
    }
    struct Hold: Codable {
        var name: String
        var until: LeaderTime
    }
    var held: [String: Hold] = [:]
    var sold: [String: String] = [:]
    public init(configuration: MachineConfiguration) {}

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
        switch command {
        case .hold(let seat, let name):
            guard held[seat] == nil, sold[seat] == nil else { return false }
            held[seat] = Hold(name: name, until: context.time + .seconds(60))
            effects.setTimer(seat, at: context.time + .seconds(60))
        case .buy(let seat, let name):
            guard held[seat]?.name == name else { return false }
            (held[seat], sold[seat]) = (nil, name)
        }
        return true
    }

    public var deadlines: [String: LeaderTime] { held.mapValues(\.until) }

    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        if case .timeout(let seat) = event { held[seat] = nil }
    }

    public func answer(_ seat: String, at context: QueryContext) -> String? { held[seat]?.name ?? sold[seat] }
}
