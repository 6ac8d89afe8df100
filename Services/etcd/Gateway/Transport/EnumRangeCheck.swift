import Foundation
import SwiftProtobuf

/// A protobuf visitor that rejects enum values that do not fit into 32 bits.
///
/// swift-protobuf 1.39 accepts such values from JSON. Its binary encoder then reserves space for 32 bits but writes 64,
/// past the end of its buffer.
struct EnumRangeCheck: Visitor {
    func visitSingularEnumField<Value: Enum>(value: Value, fieldNumber: Int) throws {
        if Int32(exactly: value.rawValue) == nil { throw JSONDecodingError.numberRange }
    }

    mutating func visitSingularMessageField<Value: Message>(value: Value, fieldNumber: Int) throws {
        try value.traverse(visitor: &self)
    }

    func visitSingularDoubleField(value: Double, fieldNumber: Int) {}
    func visitSingularInt64Field(value: Int64, fieldNumber: Int) {}
    func visitSingularUInt64Field(value: UInt64, fieldNumber: Int) {}
    func visitSingularBoolField(value: Bool, fieldNumber: Int) {}
    func visitSingularStringField(value: String, fieldNumber: Int) {}
    func visitSingularBytesField(value: Data, fieldNumber: Int) {}
    func visitUnknown(bytes: Data) {}

    // Map fields need no check, because etcd's requests contain no maps.

    func visitMapField<Key, Value: MapValueType>(
        fieldType: _ProtobufMap<Key, Value>.Type, value: _ProtobufMap<Key, Value>.BaseType, fieldNumber: Int
    ) {}

    func visitMapField<Key, Value>(
        fieldType: _ProtobufEnumMap<Key, Value>.Type, value: _ProtobufEnumMap<Key, Value>.BaseType, fieldNumber: Int
    ) where Value.RawValue == Int {}

    func visitMapField<Key, Value>(
        fieldType: _ProtobufMessageMap<Key, Value>.Type, value: _ProtobufMessageMap<Key, Value>.BaseType,
        fieldNumber: Int
    ) {}
}

extension Message {
    /// Parses JSON into a message that is safe to encode.
    init(checkedJSON json: [UInt8], options: JSONDecodingOptions = JSONDecodingOptions()) throws {
        try self.init(jsonUTF8Bytes: json, options: options)
        var check = EnumRangeCheck()
        try traverse(visitor: &check)
    }
}
