import Foundation
import Synchronization

extension Process {
    private static let starting = Mutex(())

    /// Starts the program under a lock, so that no two programs are started concurrently.
    ///
    /// Foundation detects a program's exit through a socket. A second program that starts at the same moment can
    /// inherit that socket, and the first program would then appear to run until the second has exited.
    func runInTurn() throws { try Self.starting.withLock { _ in try run() } }

    /// Sends a signal to the program. SIGKILL is sent to the program's whole process group, so it also kills the
    /// program's children.
    ///
    /// Foundation reaps a program only after its children have exited. The backtracer of a crashing program never exits
    /// if the program is killed, and an unreaped program blocks all later exit tests of Swift Testing.
    func send(_ signal: Int32) { kill(signal == SIGKILL ? -processIdentifier : processIdentifier, signal) }

    /// Starts the program with empty input, and redirects its output to new files. Standard error goes to `output`
    /// unless `errors` is given.
    ///
    /// The files are closed here, because Foundation would keep them open indefinitely. With more than 1,350 open
    /// files, starting the next program can crash: Swift 6.3 reads past the end of its listing of `/proc/self/fd`.
    func run(output: URL, errors: URL? = nil) throws {
        let handles = try [output, errors].compactMap(\.self).map { file in
            try Data().write(to: file)
            return try FileHandle(forWritingTo: file)
        }
        // This process writes nothing to the files, so a failure to close them can be ignored.
        defer { for handle in handles { try? handle.close() } }
        standardInput = FileHandle.nullDevice
        standardOutput = handles.first
        standardError = handles.last
        try runInTurn()
    }
}
