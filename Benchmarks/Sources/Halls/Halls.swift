import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore

// Two implementations of the same seat reservation state machine, for comparing hand-written codecs with `Codable`.

/// A seat reservation state machine with hand-written codecs.
package struct HallByHand: StateMachine, WireCodable {
    package enum Command: WireCodable {
        case take(String, by: String)
        case leave(String)

        package func encode(into buffer: inout ByteBuffer) {
            switch self {
            case .take(let seat, let name):
                buffer.writeLittle(UInt8(1))
                buffer.writeText(seat)
                buffer.writeText(name)
            case .leave(let seat):
                buffer.writeLittle(UInt8(2))
                buffer.writeText(seat)
            }
        }

        package init(from reader: inout WireReader) throws(WireError) {
            switch try reader.integer(as: UInt8.self) {
            case 1: self = .take(try reader.string(), by: try reader.string())
            case 2: self = .leave(try reader.string())
            case let tag: throw WireError(.malformed, "unknown command \(tag)")
            }
        }
    }

    package struct Reply: WireCodable {
        var isDone: Bool
        package init(_ isDone: Bool) { self.isDone = isDone }
        package func encode(into buffer: inout ByteBuffer) { buffer.writeBool(isDone) }
        package init(from reader: inout WireReader) throws(WireError) { isDone = try reader.bool() }
    }

    private var taken: [String: String] = [:]

    package init(configuration: MachineConfiguration) {}

    package mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        switch command {
        case .take(let seat, let name): Reply(taken.updateValue(name, forKey: seat) == nil)
        case .leave(let seat): Reply(taken.removeValue(forKey: seat) != nil)
        }
    }

    package func answer(_ query: Nothing, at context: QueryContext) -> Int64 { Int64(taken.count) }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(taken.sorted { $0.key < $1.key }) { buffer, entry in
            buffer.writeText(entry.key)
            buffer.writeText(entry.value)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let entries = try reader.list(limit: 1_000_000) { (reader) throws(WireError) -> (String, String) in
            (try reader.string(), try reader.string())
        }
        for (seat, name) in entries { taken[seat] = name }
    }
}

/// A seat reservation state machine whose codecs are derived from `Codable`.
package struct CodableHall: CodableMachine {
    package enum Command: FlotillaCodable {
        case take(String, by: String)
        case leave(String)
    }

    private var taken: [String: String] = [:]

    package init(configuration: MachineConfiguration) {}

    package mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
        switch command {
        case .take(let seat, let name): taken.updateValue(name, forKey: seat) == nil
        case .leave(let seat): taken.removeValue(forKey: seat) != nil
        }
    }

    package func answer(_ query: Nothing, at context: QueryContext) -> Int64 { Int64(taken.count) }
}
