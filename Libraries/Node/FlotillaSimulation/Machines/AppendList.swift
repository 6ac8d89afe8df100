import FlotillaMachine
import FlotillaWire
import NIOCore

/// A state machine for tests that keeps a list of numbers for each key. Commands append a number, and queries read a
/// whole list. A read shows the order of all appends, which exposes any lost, duplicated or reordered command.
///
/// Every append also emits effects: timers, messages, and commands that the state machine submits itself (see
/// `ListEffects`).
package struct AppendList: StateMachine {
    /// Appends a number to the list of a key.
    package struct Command: WireCodable, Equatable {
        package var key: UInt64
        package var element: UInt64

        /// Reserved keys. `echo` marks a command that the state machine submits itself in response to an append.
        /// `misread` marks a command that reports that an entry read back from the log differed from the original.
        static let echo = UInt64.max
        static let misread = UInt64.max - 1

        package init(key: UInt64, element: UInt64) {
            self.key = key
            self.element = element
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(key)
            buffer.writeLittle(element)
        }

        package init(from reader: inout WireReader) throws(WireError) {
            key = try reader.integer()
            element = try reader.integer()
        }
    }

    /// A message to the session that appended a number, with the log index of its command.
    package struct Notice: WireCodable, Equatable {
        package var element: UInt64
        package var place: LogIndex

        init(element: UInt64, place: LogIndex) {
            self.element = element
            self.place = place
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(element)
            buffer.writeLittle(place.rawValue)
        }

        package init(from reader: inout WireReader) throws(WireError) {
            element = try reader.integer()
            place = try reader.index()
        }
    }

    /// A query that returns the list stored under a key.
    package struct Query: WireCodable, Equatable {
        package var key: UInt64

        package init(key: UInt64) { self.key = key }

        package func encode(into buffer: inout ByteBuffer) { buffer.writeLittle(key) }
        package init(from reader: inout WireReader) throws(WireError) { key = try reader.integer() }
    }

    /// The result of a query: all elements of one list.
    package struct Answer: WireCodable, Equatable {
        package var elements: [UInt64]

        package init(elements: [UInt64]) { self.elements = elements }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(UInt32(elements.count))
            for element in elements { buffer.writeLittle(element) }
        }

        package init(from reader: inout WireReader) throws(WireError) {
            let count = Int(try reader.integer(as: UInt32.self))
            guard count * 8 <= reader.remaining else { throw WireError(.truncated, "\(count) elements") }
            elements = []
            for _ in 0..<count { elements.append(try reader.integer()) }
        }
    }

    private var lists: [UInt64: [UInt64]] = [:]
    /// A hash of each command's log index and state machine version. The hash differs between members that apply a
    /// command at different versions.
    private var digest: UInt64 = 0
    private var listEffects = ListEffects()

    package init(configuration: MachineConfiguration) {}

    /// Appends the command's element and replies with the new length of the list. Commands with a reserved key reply
    /// with 0.
    package mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        digest =
            (digest ^ context.index.rawValue << 8 ^ UInt64(context.machineVersion.rawValue)) &* 0x9e37_79b9_7f4a_7c15
        switch command.key {
        case Command.echo: listEffects.echoed(command.element, &effects)
        case Command.misread: listEffects.misread()
        default: return append(command, at: context, effects: &effects)
        }
        return 0
    }

    private mutating func append(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        let previous = lists[command.key]?.last.map { Command(key: command.key, element: $0) }
        lists[command.key, default: []].append(command.element)
        let length = lists[command.key]?.count ?? 0
        listEffects.appended(command, length: length, after: previous, at: context, effects: &effects)
        return Int64(length)
    }

    package mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        listEffects.told(event)
        if case .versionChanged(let from, let to) = event {
            digest ^= UInt64(from.rawValue) << 32 | UInt64(to.rawValue)
        }
    }

    /// The nodes that the state machine monitors, in sorted order. `watchedSessions` lists the monitored sessions.
    var watchedNodes: [NodeName] { listEffects.nodes.keys.sorted().map(ListEffects.name) }
    var watchedSessions: [SessionID] { listEffects.sessions.sorted().map { SessionID($0) } }

    package func entered(_ role: MachineRole, effects: inout Effects) {
        if role == .leader { listEffects.emitAgain(&effects) }
    }

    /// Metrics that show which timers and commands the state machine is waiting for, and the state of its monitors.
    package var overview: [NamedValue] {
        [
            NamedValue(Self.digestName, digest),
            NamedValue(Self.waitingName, UInt64(listEffects.timers.count + listEffects.echoCount)),
            NamedValue(Self.misreadsName, listEffects.misreads),
        ] + listEffects.sessions.sorted().map { NamedValue(Self.sessionName, $0) }
            + listEffects.nodes.keys.sorted().map { node in
                NamedValue(listEffects.nodes[node] ?? false ? Self.nodeUpName : Self.nodeDownName, node)
            }
    }

    package static let versions: ClosedRange<MachineVersion> = 0...3
    package static let hasComparableSnapshots = true
    package static let digestName = "list_digest"
    /// The name of the metric that counts the timers and self-submitted commands that the state machine is waiting for.
    package static let waitingName = "list_waiting"
    package static let misreadsName = "list_misreads"
    /// The names of the metrics that list each monitored session, and each monitored node that was last reported as up
    /// or down.
    package static let sessionName = "list_watched_session"
    package static let nodeUpName = "list_node_up"
    package static let nodeDownName = "list_node_down"

    package func answer(_ query: Query, at context: QueryContext) -> Answer {
        Answer(elements: lists[query.key] ?? [])
    }
}

extension AppendList {
    /// The target size of a snapshot chunk. The size is small so that even a snapshot of a few lists has several
    /// chunks.
    private static let pieceBytes = 256

    /// The reserved key under which snapshots store `digest`. The elements of `ListEffects.parts` use the keys that
    /// follow.
    private static let digestKey = UInt64.max - 15

    /// Returns a snapshot that contains the lists in key order. Each list is encoded as an 8-byte key, a 4-byte count
    /// and the elements.
    package func snapshot() -> StateSnapshot? {
        var lists = lists
        if digest != 0 { lists[Self.digestKey] = [digest] }
        for (number, part) in listEffects.parts.enumerated() where !part.isEmpty {
            lists[Self.digestKey + 1 + UInt64(number)] = part
        }
        let all = lists
        return StateSnapshot(from: nil as ArraySlice<UInt64>?) { rest in
            var keys = rest ?? all.keys.sorted()[...]
            defer { rest = keys }
            var piece = ByteBuffer()
            while piece.readableBytes < Self.pieceBytes, let key = keys.popFirst() {
                piece.writeLittle(key)
                Answer(elements: all[key] ?? []).encode(into: &piece)
            }
            return piece.readableBytes > 0 ? piece : nil
        }
    }

    package mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        var reader = WireReader(piece)
        repeat {
            let key: UInt64 = try reader.integer()
            let elements = try Answer(from: &reader).elements
            guard lists[key] == nil, !elements.isEmpty else {
                throw WireError(.malformed, "list \(key) comes twice or is empty")
            }
            switch key {
            case Self.digestKey: digest = elements[0]
            case Self.digestKey...: try listEffects.restore(Int(key - Self.digestKey) - 1, elements)
            default: lists[key] = elements
            }
        } while reader.remaining > 0
    }
}
