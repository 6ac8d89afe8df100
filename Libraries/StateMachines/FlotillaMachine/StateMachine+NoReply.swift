import FlotillaWire
import NIOCore

/// The reply of a machine whose `apply` returns nothing. It has no bytes.
public struct NoReply: WireCodable, Hashable {
    /// The only value.
    public init() {}
    public init(from reader: inout WireReader) throws(WireError) {}
    public func encode(into buffer: inout ByteBuffer) {}
}

// A machine implements one of the two forms of `apply`, and gets the other one here.

extension StateMachine {
    /// Applies a command, and drops the reply.
    @_disfavoredOverload
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {
        let _: Reply = try apply(command, at: context, effects: &effects)
    }

    /// Calls the machine's own `apply`. Where `Reply` is known to be `NoReply`, the name means the unavailable one below.
    @inlinable
    mutating func applyWithoutReply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {
        let _: Void = try apply(command, at: context, effects: &effects)
    }
}

extension StateMachine where Reply == NoReply {
    /// Calls the `apply` that returns nothing.
    @inlinable @_disfavoredOverload
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws -> NoReply {
        try applyWithoutReply(command, at: context, effects: &effects)
        return NoReply()
    }

    /// Makes a machine without `apply` a compile error. The two defaults would otherwise call each other without end.
    @available(
        *, unavailable,
        message: """
            implement apply(_:at:effects:), and return nothing or a FlotillaCodable type. \
            Instead of Result<Void, E>, use Result<Nothing, E> and return .success(Nothing())
            """
    )
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {}
}
