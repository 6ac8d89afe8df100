import EtcdMessages
import Flotilla
import SwiftProtobuf

extension TxnRequest {
    /// Decodes a transaction, after checking that it does not have far more operations than any tree accepts. The check
    /// limits memory use: an empty operation has two bytes on the wire, but over a hundred when decoded.
    init(bounded request: Encoded) throws {
        var room = 4 * Tree.Limits.operations
        if request.count > 2 * room { try Self.countEntries(in: request[...], depth: 0, room: &room) }
        try self.init(request: request)
    }

    private static func countEntries(in message: ArraySlice<UInt8>, depth: Int, room: inout Int) throws {
        guard depth <= RequestLimits.depth else { throw RequestLimits.tooDeep }
        var rest = message
        while case (let list, var entry)? = rest.popDelimitedField() {
            room -= 1
            guard room >= 0 else { throw EtcdError.tooManyOperations }
            // In `success` and `failure`, the field `request_txn` has a nested transaction.
            while list == 2 || list == 3, let (field, content) = entry.popDelimitedField() {
                if field == 4 { try countEntries(in: content, depth: depth + 1, room: &room) }
            }
        }
    }
}

extension ArraySlice<UInt8> {
    /// Removes and returns the next length-delimited protobuf field, skipping other fields. Malformed input is
    /// tolerated here, because the real decoder reports it later.
    fileprivate mutating func popDelimitedField() -> (number: UInt64, content: Self)? {
        while !isEmpty {
            let tag = popVarint()
            switch tag & 7 {
            case 0: _ = popVarint()
            case 1: self = dropFirst(8)
            case 5: self = dropFirst(4)
            case 2:
                let length = Swift.min(Int(clamping: popVarint()), count)
                defer { self = dropFirst(length) }
                return (tag >> 3, prefix(length))
            default: break
            }
        }
        return nil
    }

    private mutating func popVarint() -> UInt64 {
        var (number, shift): (UInt64, Int) = (0, 0)
        while let byte = popFirst() {
            number |= UInt64(byte & 0x7f) << shift
            shift += 7
            if byte < 0x80 { break }
        }
        return number
    }
}
