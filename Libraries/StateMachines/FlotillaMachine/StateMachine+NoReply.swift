import FlotillaWire
import NIOCore

/// The reply of a state machine whose `apply` returns nothing. The encoding is empty.
public struct NoReply: WireCodable, Hashable {
    /// Creates the empty reply.
    public init() {}
    public init(from reader: inout WireReader) throws(WireError) {}
    public func encode(into buffer: inout ByteBuffer) {}
}

// A state machine implements `apply` either with or without a reply. The extensions below supply the other form.

extension StateMachine {
    /// Applies a command, and drops the reply.
    @_disfavoredOverload
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {
        let _: Reply = try apply(command, at: context, effects: &effects)
    }

    /// Calls the state machine's own `apply` that returns nothing. This helper is needed because, in the extension
    /// where `Reply` is `NoReply`, a direct call would resolve to the unavailable overload.
    @inlinable
    mutating func applyWithoutReply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {
        let _: Void = try apply(command, at: context, effects: &effects)
    }
}

extension StateMachine where Reply == NoReply {
    /// Applies a command with the state machine's own `apply` method, which has no return value, and returns `NoReply`.
    @inlinable @_disfavoredOverload
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws -> NoReply {
        try applyWithoutReply(command, at: context, effects: &effects)
        return NoReply()
    }

    /// Turns a missing `apply` implementation into a compile error. The two default implementations would otherwise
    /// call each other infinitely.
    @available(
        *, unavailable,
        message: """
            implement apply(_:at:effects:), and return nothing or a FlotillaCodable type. \
            Instead of Result<Void, E>, use Result<Nothing, E> and return .success(Nothing())
            """
    )
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) throws {}
}
