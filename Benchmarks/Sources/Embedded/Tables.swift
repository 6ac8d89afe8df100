import FlotillaEmbeddedKit
import NIOCore

/// A state machine that maps numbers to text.
protocol Table: StateMachine {
    static func put(_ key: Int, _ value: String) -> Command
    static func get(_ key: Int) -> Query
}

/// A table in the style of the README.
struct CodableTable: CodableMachine, Table {
    enum Command: FlotillaCodable { case put(key: Int, value: String) }

    var values: [Int: String] = [:]

    init(configuration: MachineConfiguration) {}

    static func put(_ key: Int, _ value: String) -> Command { .put(key: key, value: value) }
    static func get(_ key: Int) -> Int { key }

    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
        guard case .put(let key, let value) = command else { return false }
        return values.updateValue(value, forKey: key) == nil
    }

    func answer(_ key: Int, at context: QueryContext) -> String? { values[key] }
}

/// A table with hand-written encoding.
struct HandWrittenTable: Table, WireCodable {
    struct Row: WireCodable {
        let key: Int64
        let value: String

        init(key: Int64, value: String) { (self.key, self.value) = (key, value) }

        init(from reader: inout WireReader) throws(WireError) {
            key = try reader.integer(as: Int64.self)
            value = try reader.string(limit: 1_024)
        }

        func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(key)
            buffer.writeText(value, limit: 1_024)
        }
    }

    var values: [Int64: String] = [:]

    init(configuration: MachineConfiguration) {}

    init(from reader: inout WireReader) throws(WireError) {
        let rows = try reader.list(limit: 1_000_000) { (reader) throws(WireError) in try Row(from: &reader) }
        for row in rows { values[row.key] = row.value }
    }

    static func put(_ key: Int, _ value: String) -> Row { Row(key: Int64(key), value: value) }
    static func get(_ key: Int) -> Int64 { Int64(key) }

    mutating func apply(_ row: Row, at context: ApplyContext, effects: inout Effects) -> Int64 {
        values.updateValue(row.value, forKey: row.key) == nil ? 1 : 0
    }

    func answer(_ key: Int64, at context: QueryContext) -> Row { Row(key: key, value: values[key] ?? "") }

    func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(values.sorted { $0.key < $1.key }) { Row(key: $1.key, value: $1.value).encode(into: &$0) }
    }
}
