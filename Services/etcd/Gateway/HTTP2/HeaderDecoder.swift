import NIOCore
import NIOHPACK

/// Decodes the HPACK header blocks of one connection (RFC 7541).
///
/// A client that repeats a call usually sends the same block again. If decoding a block has left the dynamic table
/// unchanged, the same bytes have the same meaning, so the previous result is returned without decoding.
struct HeaderDecoder {
    /// The maximum size of the block and of the decoded headers that a connection remembers.
    private static let rememberedBytes = 512

    private var decoder = HPACKDecoder(
        allocator: ByteBufferAllocator(), maxDynamicTableSize: HPACKDecoder.maxDynamicTableSize,
        maxHeaderListSize: HTTP2Limits.headerListBytes)
    private var previous: (block: ByteBuffer, headers: RequestHeaders)?

    mutating func decode(_ block: ByteBuffer) throws -> RequestHeaders {
        if let previous, previous.block == block { return previous.headers }
        previous = nil
        var rest = block
        let headers = RequestHeaders(try decoder.decodeHeaders(from: &rest))
        if block.readableBytes <= Self.rememberedBytes, !block.withUnsafeReadableBytes(Self.changesTable),
            headers.all.reduce(0, { $0 + $1.name.utf8.count + $1.value.utf8.count }) <= Self.rememberedBytes
        {
            // Copy the block, because a slice would keep the connection's whole read buffer in memory.
            previous = (ByteBuffer(buffer: block), headers)
        }
        return headers
    }

    /// Returns whether a valid block adds a field to the dynamic table, or changes the size of that table.
    private static func changesTable(_ block: UnsafeRawBufferPointer) -> Bool {
        var rest = block[...]

        /// Reads an integer whose first byte has the bits of `mask` (RFC 7541, section 5.1).
        func integer(mask: UInt8) -> Int {
            var (value, shift) = (Int((rest.popFirst() ?? 0) & mask), 0)
            guard value == Int(mask) else { return value }
            while let byte = rest.popFirst() {
                value &+= Int(byte & 0x7f) << shift
                shift += 7
                if byte < 0x80 { break }
            }
            return value
        }

        func skipString() {
            let length = integer(mask: 0x7f)
            rest = rest.dropFirst(max(0, length))
        }

        while let first = rest.first {
            switch first {
            // A reference to a field in a table.
            case 0x80...: _ = integer(mask: 0x7f)
            // A literal field that is added to the table, or a new table size.
            case 0x20...: return true
            // Any other literal field. Index 0 means that the name is a literal too.
            default:
                if integer(mask: 0x0f) == 0 { skipString() }
                skipString()
            }
        }
        return false
    }
}

/// The decoded headers of a request. Requests with the same header block can share an instance.
final class RequestHeaders: Equatable {
    let all: HPACKHeaders
    let grpc: GRPCRequestFields

    init(_ all: HPACKHeaders) { (self.all, grpc) = (all, GRPCRequestFields(all)) }

    static func == (left: RequestHeaders, right: RequestHeaders) -> Bool { left.all == right.all }
}
