import FlotillaWire
import NIOCore

/// The example of FlotillaWire.docc.
enum FlotillaWirePage {
    struct Lookup: WireCodable {
        var seat: String
        func encode(into buffer: inout ByteBuffer) { buffer.writeWholeText(seat) }
        init(from reader: inout WireReader) throws(WireError) { seat = try reader.wholeText() }
    }
}
