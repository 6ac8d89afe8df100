import FlotillaStorage

/// Writes the file of an `ApplyMark`, so that the event loop never waits for that disk.
package final class ApplyMarkThread: Sendable {
    /// Reports the first failure only.
    private struct FailureReport: Sendable {
        let tell: @Sendable (FileSystemError) -> Void
        var isSent = false

        mutating func send(_ error: FileSystemError) {
            if !isSent { tell(error) }
            isSent = true
        }
    }

    /// The pause between two checks while the mark changes, in nanoseconds.
    private static let busyPause: UInt64 = 20_000_000
    /// The pause while it does not change, in nanoseconds. Longer, so that an idle node stays idle.
    private static let idlePause: UInt64 = 100_000_000

    private let isStopping: Monitor<Bool>
    private let thread: DedicatedThread

    /// Starts the thread. With `atTraps`, a state machine that traps leaves its mark in the file.
    ///
    /// - Parameter failed: called once, if the file can't be written. The thread goes on, and writes what it can later.
    package init(_ file: ApplyMarkFile, atTraps: Bool = true, failed: @escaping @Sendable (FileSystemError) -> Void) {
        let isStopping = Monitor(false)
        self.isStopping = isStopping
        var report = FailureReport(tell: failed)
        do { if atTraps { try file.writeAtTraps() } } catch { report.send(error) }
        thread = DedicatedThread(name: "flotilla-mark") { [report] in
            Self.keep(file, until: isStopping, report)
        }
    }

    /// Closes the file and ends the thread. Blocks, but waits for the disk only if the file does not say yet that
    /// nothing is being applied. Call it once, when nothing is applied any more.
    package func stop() {
        isStopping.withLock { $0 = true }
        thread.join()
    }

    private static func keep(_ file: ApplyMarkFile, until isStopping: Monitor<Bool>, _ report: FailureReport) {
        var report = report
        var watch = ApplyMarkWatch(file)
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
