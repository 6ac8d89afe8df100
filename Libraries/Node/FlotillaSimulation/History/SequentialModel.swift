/// The sequential specification of an object, against which the linearizability checker checks a history.
///
/// A model has value semantics. The checker calls `prepare` on a separate copy for each object, so the model may store
/// facts about that object's history.
package protocol SequentialModel {
    /// The request that a client makes to the object.
    associatedtype Input: CustomStringConvertible
    /// The result that the object returns.
    associatedtype Output: CustomStringConvertible
    /// The object's state, which determines all later results. States are hashed and compared often, so the type should
    /// be small.
    associatedtype State: Hashable, CustomStringConvertible
    /// An operation together with its result, in the model's own representation. Equal steps must have the same effect
    /// in every state.
    associatedtype Step: Hashable

    /// The state before all operations.
    var initial: State { get }

    /// Converts the whole history of one object into prepared operations, one for each entry and in the same order. An
    /// element is `nil` if the search can omit the operation, which requires that any valid order with the operation
    /// implies a valid order without it.
    ///
    /// If another result proves that an operation with unknown outcome took effect, the model may give that operation a
    /// return time. The search must then linearize the operation. Preparation must never change whether a valid order
    /// exists.
    mutating func prepare(_ history: [Operation<Input, Output>]) -> [PreparedOperation<Step>?]

    /// Returns whether a step leaves the object unchanged in every state in which the step is valid.
    func isReadOnly(_ step: Step) -> Bool

    /// Returns the state after a step, or `nil` if the step could not have produced its result in `state`.
    func state(after step: Step, in state: State) -> State?
}

/// An operation in the form that the linearizability search uses.
package struct PreparedOperation<Step: Hashable> {
    /// The operation and its result, in the model's representation.
    package var step: Step
    /// The earliest time at which the operation can have taken effect.
    package var invoked: UInt64
    /// The time by which the operation took effect, or `nil` if it may never have taken effect.
    package var returned: UInt64?
    /// The operation's rank, if the results alone determine one. In every valid order, the operation comes after all
    /// operations of lower rank. Equal or missing ranks imply no order. Only operations with a return time are ranked.
    package var rank: UInt64?

    /// Creates a prepared operation.
    package init(step: Step, invoked: UInt64, returned: UInt64?, rank: UInt64? = nil) {
        self.step = step
        self.invoked = invoked
        self.returned = returned
        self.rank = rank
    }
}
