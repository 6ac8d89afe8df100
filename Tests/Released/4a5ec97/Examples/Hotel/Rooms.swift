import FlotillaCoding
import FlotillaEmbedded

/// The rooms of a hotel, and who has booked each.
struct Rooms: CodableMachine {
    enum Command: FlotillaCodable {
        case book(String, by: String)
        case leave(String)
    }

    var guests: [String: String] = [:]

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
        switch command {
        case .book(let room, let guest):
            guard guests[room] == nil else { return false }
            guests[room] = guest
            return true
        case .leave(let room): return guests.removeValue(forKey: room) != nil
        }
    }

    func answer(_ room: String, at context: QueryContext) -> String? { guests[room] }
}
