import NIOCore

/// The highest version of each state machine that a node supported at its last start.
///
/// The list must fit into the node's row in the `Roster`, the fleet's table of nodes. It therefore stores hashes
/// instead of names, and omits state machines that have only version 0.
package struct AnnouncedVersions: Equatable, Sendable, WireCodable {
    private struct Entry: Equatable {
        var key: UInt32
        var highest: MachineVersion
    }

    /// The maximum number of state machines in the list. Further state machines are omitted.
    package static let limit = 128

    private var entries: [Entry]

    package init(_ machines: [(name: String, highest: MachineVersion)] = []) {
        entries = machines.filter { $0.highest > 0 }.prefix(Self.limit).map {
            Entry(key: Self.key($0.name), highest: $0.highest)
        }
    }

    package var isEmpty: Bool { entries.isEmpty }

    package subscript(machine: String) -> MachineVersion? {
        let key = Self.key(machine)
        return entries.filter { $0.key == key }.map(\.highest).min()
    }

    private static func key(_ name: String) -> UInt32 { UInt32(truncatingIfNeeded: Placement.hash(name)) }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(entries) { buffer, entry in
            buffer.writeLittle(entry.key)
            buffer.writeLittle(entry.highest.rawValue)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        entries = try reader.list(limit: Self.limit) { (reader) throws(WireError) -> Entry in
            Entry(key: try reader.integer(), highest: MachineVersion(try reader.integer()))
        }
    }
}
