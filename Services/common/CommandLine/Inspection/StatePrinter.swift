import FlotillaWire
import NIOCore

/// Prints the state in a snapshot as JSON Lines, while its chunks arrive.
///
/// The state of a `CodableMachine` is one line. A custom snapshot has a line for each `Codable` value or other chunk.
package struct StatePrinter {
    private let output: ControlOutput
    private let head: [UInt8]
    private var value: CodedJSON?
    private var unread = ByteBuffer()

    /// Creates a printer for the state after the entry `index`.
    package init(index: LogIndex, term: Term, time: UInt64, version: MachineVersion, to output: ControlOutput) {
        self.output = output
        let time = TimestampFormat.text(Int64(clamping: time))
        head = Array(
            #"{"index":\#(index),"term":\#(term),"time":"\#(time)","version":\#(version.rawValue),"state":"#.utf8)
    }

    package mutating func print(_ chunk: ByteBuffer) throws {
        unread.discardReadBytes()
        unread.writeImmutableBuffer(chunk)
        var json: [UInt8] = []
        while unread.readableBytes > 0 {
            if value == nil {
                json += head
                guard CodedJSON.isCoded(unread) else {
                    json += CodedJSON.hex(exchange(&unread, with: ByteBuffer()).readableBytesView) + "}\n".utf8
                    break
                }
                value = CodedJSON()
            }
            try value?.convert(&unread, into: &json)
            guard value?.isComplete == true else { break }
            json += "}\n".utf8
            value = nil
        }
        output.write(json)
        try output.check()
    }

    /// Throws if the snapshot has ended within a value.
    package func finish() throws {
        guard value == nil else { throw WireError(.truncated, "the snapshot ends within a value") }
    }
}
