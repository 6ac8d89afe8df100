import CFlotilla
import Synchronization

/// Runs work that may never return. Work is not queued: the pool wakes an idle thread or starts a new thread.
final class ThreadPool: Sendable {
    private enum Order {
        /// The work returns a closure, which runs when the thread is available for other work again.
        case run(@Sendable () -> () -> Void)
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
    func run<Value>(_ work: @escaping @Sendable () -> Value, then: @escaping @Sendable (Value) -> Void) {
        let inbox = idle.withLock { $0?.popLast() } ?? startThread()
        inbox.withLock { order in
            order = .run {
                let value = work()
                return { then(value) }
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
                let finish = work()
                let isKept = keep(inbox)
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
