import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import Glibc
import Synchronization
import TestSupport
import Testing

/// The file that says which entries a node is applying, and the thread that writes it.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ApplyMarkThreadTests {
    private let path = NSTemporaryDirectory() + "flotilla-mark-thread-" + UUID().uuidString

    @Test func `a killed process leaves the entries that it was applying for long`() async throws {
        let path = Killed.directory(of: getpid())
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        await #expect(processExitsWith: .signal(SIGKILL)) {
            let path = Killed.directory(of: getppid())
            let (mark, file, _) = try ApplyMark.open(in: path)
            _ = ApplyMarkThread(file) { _ in }
            mark.begin(Killed.range.uid, from: 7, through: 20)
            // This only waits between two checks. The test depends on the file, not on the time.
            while try Killed.suspect(in: path) == nil { try await Task.sleep(for: .milliseconds(5)) }
            kill(getpid(), SIGKILL)
        }
        #expect(try Killed.suspect(in: path) == Killed.range)
    }

    @Test func `a full disk is reported once`() async throws {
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
        // It tries once more before it ends.
        thread.stop()
        #expect(failures.withLock { $0.map(\.isOutOfSpace) } == [true])
    }

    /// Because its disk may hang.
    @Test func `it stops without writing what the file says already`() async throws {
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

    @Test(arguments: [true, false]) func `a node runs without the file`(isThere: Bool) async throws {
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

    /// Creates a directory in which there is no room for the file.
    private func fill(_ path: String) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        try FileManager.default.createSymbolicLink(
            atPath: "\(path)/\(ApplyMark.fileName)", withDestinationPath: "/dev/full")
    }
}

/// What the test and the process that it kills both need.
private enum Killed {
    static let range = ApplyMark.Range(uid: ServerUID(high: 1, low: 2), indexes: 7...20)

    /// The directory of a test. Its process finds it by the process ID of its parent.
    static func directory(of process: pid_t) -> String { NSTemporaryDirectory() + "flotilla-killed-\(process)" }

    /// The entries that the next start would suspect if the process were killed now.
    static func suspect(in directory: String) throws -> ApplyMark.Range? {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        file.close()
        return mark.suspect
    }
}
