import NIOCore

/// Notices an event loop that stands still. It belongs to that loop, and watches until the loop shuts down.
final class LoopWatchdog {
    /// The watchdog counts pauses instead of reading a clock, so a suspended process does not look stuck.
    private static let pauses: Int64 = 20

    private let loop: any EventLoop
    private let pause: TimeAmount
    /// The pauses since the last sign of life; `nil` once the loop has shut down.
    private let silence = Monitor<Int64?>(0)
    private let thread: DedicatedThread

    /// - Parameter stuck: called once, on another thread, when the loop has done nothing for `patience`.
    static func watch(_ loop: any EventLoop, patience: TimeAmount, stuck: @escaping @Sendable () -> Void) {
        LoopWatchdog(loop, pause: .nanoseconds(patience.nanoseconds / pauses), stuck).beat()
    }

    private init(_ loop: any EventLoop, pause: TimeAmount, _ stuck: @escaping @Sendable () -> Void) {
        self.loop = loop
        self.pause = pause
        thread = DedicatedThread(name: "flotilla-watch") { [silence] in
            while let count = silence.wait(nanoseconds: UInt64(pause.nanoseconds), until: { $0 == nil }, then: { $0 }) {
                if count + 1 >= Self.pauses { return stuck() }
                silence.withLock { $0? += 1 }
            }
        }
    }

    deinit {
        silence.withLock { $0 = nil }
        thread.join()
    }

    /// Only the scheduled task keeps the watchdog alive.
    private func beat() {
        silence.withLock { $0 = 0 }
        loop.assumeIsolated().scheduleTask(in: pause) { self.beat() }
    }
}
