import FlotillaStorage

/// A handle through which one part of a simulated process uses a disk. The handle becomes invalid when the process
/// exits, but the disk keeps its contents.
///
/// `@unchecked Sendable` is safe because a simulation runs on one thread.
package final class DiskMount: FileSystem, @unchecked Sendable {
    private let disk: SimulatedDisk
    private let handler: FileCompletionHandler
    let number: Int

    init(_ disk: SimulatedDisk, number: Int, handler: @escaping FileCompletionHandler) {
        self.disk = disk
        self.number = number
        self.handler = handler
    }

    /// Starts an operation, which the scheduler completes later. The operation fails if the process has exited.
    package func submit(_ operation: FileOperation, token: UInt64) {
        disk.submit(operation, token: token, mount: number, handler: handler)
    }

    /// Aborts this mount's operations and closes its files. See `SimulatedDisk.processEnded`.
    package func end() { disk.processEnded(self) }
}
