/// An optional property that costs one word while it is `nil`, for properties that few of many objects have. A value is
/// kept in a heap object of its own, and every change allocates a new one.
@propertyWrapper
package struct Indirect<Value> {
    private final class Box {
        let value: Value
        init(_ value: Value) { self.value = value }
    }

    private var box: Box?

    /// Begins as `nil`.
    package init() {}

    package var wrappedValue: Value? {
        get { box?.value }
        set { box = newValue.map { Box($0) } }
        _modify {
            // The box is dropped first, so that the value has one owner and a buffer in it grows in place instead of
            // being copied.
            var value = box?.value
            box = nil
            defer { box = value.map { Box($0) } }
            yield &value
        }
    }
}
