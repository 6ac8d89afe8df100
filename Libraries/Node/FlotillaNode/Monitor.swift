#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A mutex-protected value with a condition variable. Several threads can share the value, and one thread can wait for
/// it to change.
///
/// The unchecked `Sendable` conformance is safe because the value is accessed only inside `withLock` and `wait`, which
/// hold the mutex. The mutex and the condition variable are thread-safe, and never move in memory.
final class Monitor<State>: @unchecked Sendable {
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    private var state: State
    private var waiting = false

    init(_ state: sending State) {
        self.state = state
        pthread_mutex_init(mutex, nil)
        var attributes = pthread_condattr_t()
        pthread_condattr_init(&attributes)
        #if !canImport(Darwin)
            pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC)
        #endif
        pthread_cond_init(condition, &attributes)
        pthread_condattr_destroy(&attributes)
    }

    deinit {
        pthread_cond_destroy(condition)
        pthread_mutex_destroy(mutex)
        condition.deallocate()
        mutex.deallocate()
    }

    /// Changes the value, and wakes the waiting thread, if there is one.
    func withLock<Value>(_ body: (inout State) -> Value) -> Value {
        pthread_mutex_lock(mutex)
        let value = body(&state)
        let wake = waiting
        pthread_mutex_unlock(mutex)
        // Signal only if a thread is waiting, because on some systems every signal costs a system call.
        if wake { pthread_cond_signal(condition) }
        return value
    }

    /// Waits until `ready` returns `true` or the timeout expires, and then returns the result of `body`. Only one
    /// thread may wait at a time.
    func wait<Value>(
        nanoseconds: UInt64? = nil, until ready: (State) -> Bool, then body: (inout State) -> Value
    ) -> Value {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        let deadline = nanoseconds.map(Self.deadline)
        waiting = true
        while !ready(state) {
            if var deadline {
                if pthread_cond_timedwait(condition, mutex, &deadline) == ETIMEDOUT { break }
            } else {
                pthread_cond_wait(condition, mutex)
            }
        }
        waiting = false
        return body(&state)
    }

    private static func deadline(after nanoseconds: UInt64) -> timespec {
        var now = timespec()
        #if canImport(Darwin)
            clock_gettime(CLOCK_REALTIME, &now)
        #else
            clock_gettime(CLOCK_MONOTONIC, &now)
        #endif
        let total = UInt64(now.tv_nsec) + nanoseconds
        now.tv_sec += Int(total / 1_000_000_000)
        now.tv_nsec = Int(total % 1_000_000_000)
        return now
    }
}
