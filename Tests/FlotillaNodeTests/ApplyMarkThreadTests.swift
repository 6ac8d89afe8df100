import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import Synchronization
import TestSupport
import Testing

/// Tests the file that records which entries a node is applying, and the thread that writes that file.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ApplyMarkThreadTests {
    private let path = NSTemporaryDirectory() + "flotilla-mark-thread-" + UUID().uuidString

    @Test func `the apply mark of a killed process records the entries that it was applying`() async throws {
        let path = Killed.directory(of: getpid())
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        await #expect(processExitsWith: .signal(SIGKILL)) {
            let path = Killed.directory(of: getppid())
            let (mark, file, _) = try ApplyMark.open(in: path)
            _ = ApplyMarkThread(file) { _ in }
            mark.begin(Killed.range.uid, from: 7, through: 20)
            // Poll until the thread has written the mark. The test's result does not depend on the length of the sleep.
            while try Killed.suspect(in: path) == nil { try await Task.sleep(for: .milliseconds(5)) }
            kill(getpid(), SIGKILL)
        }
        #expect(try Killed.suspect(in: path) == Killed.range)
    }

    @Test(.requiresLinux)
    func `the apply mark thread reports a full disk only once`() async throws {
        try fill(path)
        defer { try? FileManager.default.removeItem(atPath: path) }
        let failures = Mutex<[FileSystemError]>([])
        let (failed, continuation) = AsyncStream.makeStream(of: Void.self)
        let (_, file, _) = try ApplyMark.open(in: path)
        let thread = ApplyMarkThread(file) { error in
            failures.withLock { $0.append(error) }
            continuation.yield()
        }
        for await _ in failed { break }
        // `stop` makes the thread attempt one more write, whose failure must not be reported again.
        thread.stop()
        #expect(failures.withLock { $0.map(\.isOutOfSpace) } == [true])
    }

    /// An unnecessary write could block the shutdown if the disk hangs.
    @Test func `stopping the apply mark thread does not rewrite a file that is already up to date`() async throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (_, file, _) = try ApplyMark.open(in: path)
        let thread = ApplyMarkThread(file) { _ in }
        let contents = URL(fileURLWithPath: "\(path)/\(ApplyMark.fileName)")
        while try Data(contentsOf: contents).isEmpty { try await Task.sleep(for: .milliseconds(5)) }
        let untouched = Data("nobody writes here any more".utf8)
        try untouched.write(to: contents)
        thread.stop()
        #expect(try Data(contentsOf: contents) == untouched)
    }

    @Test(.requiresLinux, arguments: [true, false])
    func `a node runs without its apply mark file`(isThere: Bool) async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        if isThere {
            try fill(path)
        } else {
            try FileManager.default.createDirectory(
                atPath: "\(path)/\(ApplyMark.fileName)", withIntermediateDirectories: true)
        }
        let node = try await EmbeddedNode.start("n1", in: path, machines: MachineRegistry())
        node.askToStop()
        try await node.ended()
    }

    /// Creates a directory in which every write to the apply mark's file fails as if the disk were full.
    private func fill(_ path: String) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        try FileManager.default.createSymbolicLink(
            atPath: "\(path)/\(ApplyMark.fileName)", withDestinationPath: "/dev/full")
    }
}

/// Values and helpers that the test shares with the child process that is killed.
private enum Killed {
    static let range = ApplyMark.Range(uid: ServerUID(high: 1, low: 2), indexes: 7...20)

    /// Returns the test's directory, which is derived from the test's process ID so that the child process can find it.
    static func directory(of process: pid_t) -> String { NSTemporaryDirectory() + "flotilla-killed-\(process)" }

    /// Returns the entries that a restarted node would suspect of causing the crash if the process were killed now.
    static func suspect(in directory: String) throws -> ApplyMark.Range? {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        file.close()
        return mark.suspect
    }
}
