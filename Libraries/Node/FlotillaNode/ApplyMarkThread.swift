import FlotillaStorage

/// A thread that writes an `ApplyMark` to its file, so that the event loop never waits for the disk. The mark records
/// which log entries are being applied, so that a restarted node can identify a command that crashed it.
package final class ApplyMarkThread: Sendable {
    /// Passes the first write error to a callback, and ignores later errors.
    private struct FailureReport: Sendable {
        let tell: @Sendable (FileSystemError) -> Void
        var isSent = false

        mutating func send(_ error: FileSystemError) {
            if !isSent { tell(error) }
            isSent = true
        }
    }

    /// The interval between two checks of the mark while entries are being applied, in nanoseconds.
    private static let busyPause: UInt64 = 20_000_000
    /// The interval between two checks while the mark is not changing, in nanoseconds. It is longer, so that an idle
    /// node uses almost no CPU.
    private static let idlePause: UInt64 = 100_000_000

    private let isStopping: Monitor<Bool>
    private let thread: DedicatedThread

    /// Starts the thread. If `atTraps` is set, the mark is also written to the file when a state machine traps.
    ///
    /// - Parameter failed: Called once, for the first failure to write the file. The thread keeps running and retries
    ///   later.
    package init(
        _ file: ApplyMarkFile, gate: MachineGate? = nil, atTraps: Bool = true,
        failed: @escaping @Sendable (FileSystemError) -> Void
    ) {
        let isStopping = Monitor(false)
        self.isStopping = isStopping
        var report = FailureReport(tell: failed)
        do { if atTraps { try file.writeAtTraps() } } catch { report.send(error) }
        thread = DedicatedThread(name: "flotilla-mark") { [report] in
            Self.keep(file, gate, until: isStopping, report)
        }
    }

    /// Closes the file, and blocks until the thread has exited. Waits for a disk write only if the file does not yet
    /// record that no entry is being applied.
    ///
    /// Call this method once, after the node has stopped applying entries.
    package func stop() {
        isStopping.withLock { $0 = true }
        thread.join()
    }

    private static func keep(
        _ file: ApplyMarkFile, _ gate: MachineGate?, until isStopping: Monitor<Bool>, _ report: FailureReport
    ) {
        var report = report
        var watch = ApplyMarkWatch(file, gate: gate)
        var pause = idlePause
        repeat {
            do { pause = try watch.look() ? busyPause : idlePause } catch {
                report.send(error)
                pause = idlePause
            }
        } while !isStopping.wait(nanoseconds: pause, until: { $0 }, then: { $0 })
        do { _ = try watch.look() } catch { report.send(error) }
        file.close()
    }
}
