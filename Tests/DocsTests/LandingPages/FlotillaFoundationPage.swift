import FlotillaFoundation
import FlotillaMachine
import Foundation

/// The example of FlotillaFoundation.docc.
enum FlotillaFoundationPage {
    struct Devices: CodableMachine {
        var lastSeen: [UUID: Date] = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ device: UUID, at context: ApplyContext, effects: inout Effects) {
            lastSeen[device] = context.time.date
        }
        func answer(_ device: UUID, at context: QueryContext) -> Date? { lastSeen[device] }
    }
}
