/// Holds the object in which the engine's delegate keeps its own state of a member, a peer or a connection. The object
/// lives as long as its holder, so the delegate needs no table that it must keep in step with the engine.
@usableFromInline
package struct Attachment {
    @usableFromInline var object: AnyObject?

    /// Returns the object, which `make` creates on the first call. All calls must ask for the same type.
    @inlinable
    package mutating func value<Value: AnyObject>(orMake make: () -> Value) -> Value {
        if let object { return unsafeDowncast(object, to: Value.self) }
        let value = make()
        object = value
        return value
    }
}
