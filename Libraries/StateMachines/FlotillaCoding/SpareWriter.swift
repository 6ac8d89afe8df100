#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Keeps one unused `ValueWriter` for each thread, until the thread exits. Most values are short, so allocating a new
/// writer's lists would take longer than encoding.
enum SpareWriter {
    /// The key of the thread's writer, or `nil` if the process has used up its keys.
    private static let key: pthread_key_t? = {
        var key = pthread_key_t()
        let status = pthread_key_create(&key) { (writer: UnsafeMutableRawPointer?) in
            if let writer { Unmanaged<ValueWriter>.fromOpaque(writer).release() }
        }
        return status == 0 ? key : nil
    }()

    /// Removes and returns the thread's writer.
    static func take() -> ValueWriter? {
        guard let key, let writer = pthread_getspecific(key) else { return nil }
        pthread_setspecific(key, nil)
        return Unmanaged<ValueWriter>.fromOpaque(writer).takeRetainedValue()
    }

    /// Keeps `writer`, unless a nested encoding has already left a writer.
    static func keep(_ writer: ValueWriter) {
        guard let key, pthread_getspecific(key) == nil else { return }
        let retained = Unmanaged.passRetained(writer)
        if pthread_setspecific(key, retained.toOpaque()) != 0 { retained.release() }
    }
}
