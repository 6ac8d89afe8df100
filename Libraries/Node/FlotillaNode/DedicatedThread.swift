import CFlotilla

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A thread for work that blocks in system calls, and so must not run on the shared thread pool.
///
/// The `Sendable` conformance is unchecked because `pthread_t` is a pointer on macOS. Only the system dereferences that
/// pointer.
final class DedicatedThread: @unchecked Sendable {
    /// The name and the work of a new thread.
    private final class Start: Sendable {
        let name: String
        let body: @Sendable () -> Void

        init(name: String, body: @escaping @Sendable () -> Void) {
            self.name = name
            self.body = body
        }
    }

    private let thread: pthread_t

    /// Starts a thread. The system keeps at most 15 bytes of its name. Either `join` or `detach` must be called once.
    init(name: String, _ body: @escaping @Sendable () -> Void) {
        let start = Unmanaged.passRetained(Start(name: name, body: body))
        #if canImport(Darwin)
            var thread: pthread_t?
        #else
            var thread = pthread_t()
        #endif
        let result = pthread_create(
            &thread, nil,
            { (argument: UnsafeMutableRawPointer?) in
                guard let argument else { return nil }
                let start = Unmanaged<Start>.fromOpaque(argument).takeRetainedValue()
                flotilla_name_thread(start.name)
                start.body()
                return nil
            }, start.toOpaque())
        precondition(result == 0, "the system gives no thread: error \(result)")
        #if canImport(Darwin)
            guard let thread else { preconditionFailure("a thread without a number") }
        #endif
        self.thread = thread
    }

    /// Waits until the thread has ended. Must not be called on the thread itself.
    func join() { pthread_join(thread, nil) }

    /// Lets the system release the thread when it ends.
    func detach() { pthread_detach(thread) }
}
