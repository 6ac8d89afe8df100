import FlotillaWire
import NIOCore

extension Tree {
    /// A condition that selects the branch of a transaction.
    ///
    /// The condition is evaluated against the state before the command, and must hold for every key in its range.
    @_documentation(visibility: internal)
    public enum Condition: Equatable, Sendable {
        /// A numeric field of an item: its version, creation revision, last modification revision, or lease ID (0
        /// without a lease).
        public enum Field: UInt8, Sendable { case version, createRevision, revision, lease }

        /// A comparison operator, with the stored field or value on the left and the condition's operand on the right.
        public enum Relation: UInt8, Sendable {
            case equal, greater, less, notEqual

            func holds<Number: Comparable>(_ found: Number, _ named: Number) -> Bool {
                switch self {
                case .equal: found == named
                case .greater: found > named
                case .less: found < named
                case .notEqual: found != named
                }
            }
        }

        /// Compares a numeric field with a number. If the range contains no keys, the field is treated as 0.
        case number(KeyRange, Field, Relation, Int64)
        /// Compares the value with the given bytes. The condition is false if the range contains no keys.
        case value(KeyRange, Relation, ByteBuffer)
        /// Requires that no key in the range was put or deleted after a revision. The condition is false if the
        /// retained history does not reach back to that revision.
        case unchanged(KeyRange, since: Int64)
    }
}

extension Tree.Condition: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .number(let range, let field, let relation, let number):
            buffer.write(tag: 1, range)
            buffer.writeMultipleIntegers(field.rawValue, relation.rawValue, number, endianness: .little)
        case .value(let range, let relation, let value):
            buffer.write(tag: 2, range)
            buffer.write(tag: relation.rawValue)
            buffer.writeBlock(value)
        case .unchanged(let range, let revision):
            buffer.write(tag: 3, range)
            buffer.writeLittle(revision)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let (tag, range) = (try reader.tag(), try Tree.KeyRange(from: &reader))
        switch tag {
        case 1: self = .number(range, try reader.option(), try reader.option(), try reader.integer())
        case 2: self = .value(range, try reader.option(), try reader.treeValue())
        case 3: self = .unchanged(range, since: try reader.counter())
        default: throw WireError(unknown: Self.self, tag)
        }
    }
}
