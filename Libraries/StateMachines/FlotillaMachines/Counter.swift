import FlotillaMachine
import FlotillaWire
import NIOCore

/// A state machine that stores a single 64-bit integer.
///
/// A counter does almost no work, so benchmarks use it to measure the rest of the system.
public struct Counter: StateMachine {
    /// A command that adds an amount to the counter.
    public struct Command: WireCodable, Equatable {
        /// The amount to add, which may be negative. The counter wraps around on overflow.
        public var amount: Int64
        /// Padding that the counter ignores. Benchmarks use the padding to control the size of a command.
        public var annotation: ByteBuffer

        /// Creates a command that adds `amount` to the counter.
        public init(amount: Int64, annotation: ByteBuffer = ByteBuffer()) {
            self.amount = amount
            self.annotation = annotation
        }

        /// Writes the amount (8 bytes), followed by the annotation.
        public func encode(into buffer: inout ByteBuffer) {
            buffer.writeLittle(amount)
            buffer.writeImmutableBuffer(annotation)
        }

        public init(from reader: inout WireReader) throws(WireError) {
            let amount: Int64 = try reader.integer()
            self.init(amount: amount, annotation: try reader.slice(reader.remaining))
        }
    }

    /// The name under which nodes register this state machine: `counter`.
    public static var registryName: String { "counter" }
    public static var hasComparableSnapshots: Bool { true }

    private var value: Int64 = 0

    /// Creates a counter with the value zero.
    public init() {}

    /// Creates a counter with the value zero, ignoring the cluster's settings.
    public init(configuration: MachineConfiguration) {}

    /// Adds the command's amount to the counter and returns the new value.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int64 {
        value &+= command.amount
        return value
    }

    public static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool { command.count >= 8 }

    /// Applies an encoded command without decoding its annotation.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Int64? {
        guard command.count >= 8 else { return nil }
        value &+= Int64(littleEndian: command.loadUnaligned(as: Int64.self))
        return value
    }

    /// Returns the counter's current value.
    public func answer(_ query: Nothing, at context: QueryContext) -> Int64 { value }

    /// Returns a snapshot that contains the counter's value in a single chunk.
    public func snapshot() -> StateSnapshot? { StateSnapshot(of: value) }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) { value = try Int64(wholePiece: piece) }
}
