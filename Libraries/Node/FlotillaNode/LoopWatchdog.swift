import NIOCore

/// Detects a blocked event loop. The watchdog runs until that event loop shuts down.
final class LoopWatchdog {
    /// The number of check intervals without a heartbeat after which the event loop is considered blocked. Counting
    /// intervals instead of reading a clock prevents a suspended process from appearing blocked.
    private static let pauses: Int64 = 20

    private let loop: any EventLoop
    private let pause: TimeAmount
    /// The number of check intervals since the event loop's last heartbeat, or `nil` once the loop has shut down.
    private let silence = Monitor<Int64?>(0)
    private let thread: DedicatedThread

    /// Starts watching `loop`.
    ///
    /// - Parameter stuck: Called once, on another thread, when the loop has been blocked for `timeout`.
    static func watch(_ loop: any EventLoop, timeout: TimeAmount, stuck: @escaping @Sendable () -> Void) {
        LoopWatchdog(loop, pause: .nanoseconds(timeout.nanoseconds / pauses), stuck).beat()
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

    /// Records a heartbeat of the event loop, and schedules the next heartbeat. The scheduled task holds the only
    /// reference to the watchdog, so the watchdog is released when the loop shuts down.
    private func beat() {
        silence.withLock { $0 = 0 }
        loop.assumeIsolated().scheduleTask(in: pause) { self.beat() }
    }
}
