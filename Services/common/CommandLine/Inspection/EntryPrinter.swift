import FlotillaMachine
import FlotillaWire
import NIOCore

/// Prints consecutive log entries as JSON Lines.
package struct EntryPrinter {
    private let output: ControlOutput
    /// The index of the next entry to print. Earlier entries are skipped.
    package private(set) var next: LogIndex
    package let last: LogIndex

    package init(from first: LogIndex, through last: LogIndex, to output: ControlOutput) {
        (next, self.last, self.output) = (first, last, output)
    }

    package var isAtEnd: Bool { next > last }

    package mutating func print(_ entries: ByteBuffer) throws {
        var (rest, json) = (entries, [UInt8]())
        while rest.readableBytes > 0, !isAtEnd {
            guard rest.readableBytes >= EntryHeader.byteCount,
                let header = rest.withUnsafeReadableBytes({ $0.baseAddress.flatMap(EntryHeader.loadTrusted) }),
                let body = rest.readSlice(length: header.entryLength)?.dropping(EntryHeader.byteCount),
                header.index <= next
            else { throw WireError(.malformed, "entry \(next) is missing or malformed") }
            guard header.index == next else { continue }
            let time = TimestampFormat.text(Int64(clamping: header.time))
            json += #"{"index":\#(next),"term":\#(header.term),"time":"\#(time)","kind":"\#(header.kind)""#.utf8
            json += try Self.details(of: header.kind, body) + "}\n".utf8
            next = next.next
        }
        output.write(json)
        try output.check()
    }

    /// Returns the fields for what the state machine receives from an entry.
    private static func details(of kind: EntryKind, _ body: ByteBuffer) throws -> [UInt8] {
        guard kind == .command else {
            return switch MachineEvent(kind, body: body) {
            case .timeout(let name)?: #","timer":"#.utf8 + (try JSON.encode(name))
            case .nodeUp(let node)?, .nodeDown(let node)?: #","node":"#.utf8 + (try JSON.encode(node.description))
            case .down(let session, _)?: Array(#","session":\#(session.rawValue)"#.utf8)
            default: []
            }
        }
        let (length, place) = body.withUnsafeReadableBytes {
            (CommandPrefix.length(in: $0), CommandPrefix.session(in: $0))
        }
        let session = place.map { #","session":\#($0.id),"serial":\#($0.serial)"# } ?? ""
        return #"\#(session),"command":"#.utf8 + CodedJSON.json(of: body.dropping(length ?? 0))
    }
}

extension ByteBuffer {
    fileprivate func dropping(_ count: Int) -> ByteBuffer {
        var rest = self
        rest.moveReaderIndex(forwardBy: count)
        return rest
    }
}
