import Foundation
import Synchronization

extension Process {
    private static let starting = Mutex(())

    /// Starts the program while no other is started.
    ///
    /// Foundation learns of a program's end from a socket. A program that starts in the same moment can inherit that socket,
    /// and the first one would seem to run until the second has ended.
    func runInTurn() throws { try Self.starting.withLock { _ in try run() } }

    /// Sends a signal to the program. SIGKILL also ends the program's children, unless they have left its process group.
    ///
    /// Foundation reaps a program only after its children have ended. The backtracer of a crashing program never ends if
    /// the program is killed, and an unreaped program blocks all later exit tests of Swift Testing.
    func send(_ signal: Int32) { kill(signal == SIGKILL ? -processIdentifier : processIdentifier, signal) }

    /// Starts the program without input. It prints into new files; its errors go to `output` unless they have their own.
    ///
    /// The files are closed here, since Foundation would keep them open for ever. With more than 1,350 open files the next
    /// start of a program can crash: Swift 6.3 reads past the end of its listing of `/proc/self/fd`.
    func run(output: URL, errors: URL? = nil) throws {
        let handles = try [output, errors].compactMap(\.self).map { file in
            try Data().write(to: file)
            return try FileHandle(forWritingTo: file)
        }
        // This process writes nothing to them, so a failed close loses nothing.
        defer { for handle in handles { try? handle.close() } }
        standardInput = FileHandle.nullDevice
        standardOutput = handles.first
        standardError = handles.last
        try runInTurn()
    }
}
