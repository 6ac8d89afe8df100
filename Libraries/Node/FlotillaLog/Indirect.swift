/// Stores an optional value on the heap, so that the property occupies only one word while it is `nil`.
///
/// Use this wrapper for properties that are `nil` in most instances. Every change of the value allocates a new heap
/// object.
@propertyWrapper
package struct Indirect<Value> {
    private final class Box {
        let value: Value
        init(_ value: Value) { self.value = value }
    }

    private var box: Box?

    /// Creates a wrapper whose value is `nil`.
    package init() {}

    package var wrappedValue: Value? {
        get { box?.value }
        set { box = newValue.map { Box($0) } }
        _modify {
            // Release the box first, so that the value is uniquely referenced and its buffers can be changed in place
            // instead of being copied.
            var value = box?.value
            box = nil
            defer { box = value.map { Box($0) } }
            yield &value
        }
    }
}
