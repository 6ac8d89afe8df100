import CFlotilla
import Synchronization

/// Runs work that may never return. Work is not queued: the pool wakes an idle thread or starts a new thread.
final class ThreadPool: Sendable {
    private enum Order {
        /// The work returns whether the thread can be used again, and a closure that runs once the thread is available.
        case run(@Sendable () -> (keepsThread: Bool, finish: () -> Void))
        case exit
    }

    private typealias Inbox = Monitor<Order?>

    private let name: String
    private let idleThreadsMax: Int
    /// The inboxes of the idle threads, or `nil` after `stop()`.
    private let idle = Mutex<[Inbox]?>([])

    init(name: String, idleThreadsMax: Int) {
        self.name = name
        self.idleThreadsMax = idleThreadsMax
    }

    /// Runs `work`, and then passes its result to `then` on the same thread.
    ///
    /// - Parameter keepsThread: Returns whether the thread can be used again.
    func run<Value>(
        _ work: @escaping @Sendable () -> Value, keepsThread: @escaping @Sendable (Value) -> Bool = { _ in true },
        then: @escaping @Sendable (Value) -> Void
    ) {
        let inbox = idle.withLock { $0?.popLast() } ?? startThread()
        inbox.withLock { order in
            order = .run {
                let value = work()
                return (keepsThread(value), { then(value) })
            }
        }
    }

    /// Makes each thread exit as soon as the thread is idle. Does not wait for the threads.
    func stop() {
        for inbox in idle.withLock({ $0.take() }) ?? [] { inbox.withLock { $0 = .exit } }
    }

    private func startThread() -> Inbox {
        let inbox = Inbox(nil)
        DedicatedThread(name: name) { [self] in
            // The signal handler for traps needs its own stack if the work overflows the thread's stack.
            flotilla_take_signal_stack()
            while case .run(let work)? = inbox.wait(until: { $0 != nil }, then: { $0.take() }) {
                let (keepsThread, finish) = work()
                let isKept = keepsThread && keep(inbox)
                finish()
                guard isKept else { return }
            }
        }.detach()
        return inbox
    }

    private func keep(_ inbox: Inbox) -> Bool {
        idle.withLock { idle in
            guard let count = idle?.count, count < idleThreadsMax else { return false }
            idle?.append(inbox)
            return true
        }
    }
}
