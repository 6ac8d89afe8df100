import FlotillaWire
import NIOCore

/// A state machine whose `answer` method can throw. Declare this conformance in addition to `CodableMachine` or
/// `StateMachine`.
///
/// The client receives a `FlotillaError` with `refused`, whose message contains the description of the thrown error. If
/// the client must distinguish between errors, return a `Result` instead. A conforming state machine cannot use
/// `lookUp`.
public protocol MachineWithThrowingQueries: StateMachine {
    /// The state machine's `Query` type, which the compiler infers from the throwing `answer`.
    associatedtype ThrowingQuery: WireCodable
    /// The state machine's `Answer` type, which the compiler infers from the throwing `answer`.
    associatedtype ThrowingAnswer: WireCodable

    /// Returns the result of a query from the current state, or throws to reject the query.
    func answer(_ query: ThrowingQuery, at context: QueryContext) throws -> ThrowingAnswer
}

extension MachineWithThrowingQueries {
    /// Answers a query for generic code that cannot catch errors, and traps if the query throws.
    ///
    /// Nodes never call this method.
    @_disfavoredOverload
    public func answer(_ query: ThrowingQuery, at context: QueryContext) -> ThrowingAnswer {
        do { return try answer(query, at: context) } catch {
            fatalError("\(Self.self) refuses a query: \(error)")
        }
    }

    public func answerQuery(
        _ query: ByteBuffer, at context: QueryContext, into buffer: inout ByteBuffer
    ) throws(WireError) -> PendingRead? {
        var reader = WireReader(query: query)
        let question = try ThrowingQuery(from: &reader)
        do { try answer(question, at: context).encode(into: &buffer) } catch {
            throw WireError(.thrown, "\(error)")
        }
        return nil
    }
}
