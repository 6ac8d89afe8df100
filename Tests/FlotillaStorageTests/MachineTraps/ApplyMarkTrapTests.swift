import CFlotilla
import FlotillaStorage
import FlotillaWire
import Foundation
import Synchronization
import TestSupport
import Testing

/// Tests signals that arrive while a state machine applies entries. Each test raises the signal in a child process.
@Suite struct ApplyMarkTrapTests {
    @Test func `a runtime trap records the entries that were being applied`() async throws {
        let place = try Place.make("trap")
        defer { place.remove() }
        await #expect(processExitsWith: .failure) {
            try Place("trap", of: getppid()).apply()
            preconditionFailure("what it is for")
        }
        #expect(try place.suspect() == Place.range)
    }

    @Test func `a call to abort records the entries that were being applied`() async throws {
        let place = try Place.make("abort")
        defer { place.remove() }
        await #expect(processExitsWith: .signal(SIGABRT)) {
            try Place("abort", of: getppid()).apply()
            abort()
        }
        #expect(try place.suspect() == Place.range)
    }

    @Test(.requiresLinux)
    func `a stack overflow records the entries being applied if the thread has a signal stack`() async throws {
        let place = try Place.make("stack")
        defer { place.remove() }
        await #expect(processExitsWith: .signal(SIGSEGV)) {
            try Place("stack", of: getppid()).apply()
            flotilla_take_signal_stack()
            _ = Place.descend(from: 0, to: .max)
        }
        #expect(try place.suspect() == Place.range)
    }

    @Test(.requiresLinux)
    func `a signal that the application handles is passed on and leaves no entries suspected`() async throws {
        let place = try Place.make("handled")
        defer { place.remove() }
        await #expect(processExitsWith: .success) {
            let place = Place("handled", of: getppid())
            try Handler.install(for: SIGFPE)
            let (mark, file) = try place.apply()
            var watch = ApplyMarkWatch(file)
            kill(getpid(), SIGFPE)
            while Handler.code.load(ordering: .acquiring) == Handler.waiting { await Task.yield() }
            // An `si_code` of zero means that the signal came from `kill`, so the handler received the original signal
            // information.
            let code = Handler.code.load(ordering: .relaxed)
            try #require(code == 0)
            try #require(try place.suspect() == Place.range)
            mark.end(Place.range.uid, through: Place.range.indexes.upperBound)
            _ = try watch.look()
        }
        #expect(try place.suspect() == nil)
    }

    @Test(.requiresLinux)
    func `an abort in a forked child process does not record the parent's entries`() async throws {
        let place = try Place.make("forked")
        defer { place.remove() }
        await #expect(processExitsWith: .success) {
            try Place("forked", of: getppid()).apply()
            // Look up `fork` dynamically, because Swift makes it unavailable: few calls are safe in a forked child.
            // This child only calls `abort`.
            let fork = unsafeBitCast(dlsym(nil, "fork"), to: (@convention(c) () -> pid_t).self)
            let child = fork()
            if child == 0 { abort() }
            var status: Int32 = 0
            let ended = waitpid(child, &status, 0)
            try #require(ended == child)
            let signal = status & 0x7f
            try #require(signal == SIGABRT)
        }
        #expect(try place.suspect() == nil)
    }
}

/// Simulates a signal handler of the application that embeds the node.
private enum Handler {
    static let waiting = Int32.min
    /// The `si_code` of the received signal; `waiting` until the signal has arrived.
    static let code = Atomic<Int32>(waiting)

    static func install(for signal: Int32) throws {
        // Access `code` before installing the handler, because the signal handler must not run the static property's
        // lazy initializer.
        code.store(waiting, ordering: .relaxed)
        try CurrentProcess.handle(signal) { _, cause, _ in
            if let cause { Handler.code.store(cause.pointee.si_code, ordering: .releasing) }
        }
    }
}

/// A test's temporary directory. The crashing child process finds the directory by its parent's process ID.
private struct Place {
    static let range = ApplyMark.Range(uid: ServerUID(high: 1, low: 2), indexes: 7...20)
    private let directory: String

    init(_ name: String, of process: pid_t) { directory = NSTemporaryDirectory() + "flotilla-\(name)-\(process)" }

    static func make(_ name: String) throws -> Place {
        let place = Place(name, of: getpid())
        try FileManager.default.createDirectory(atPath: place.directory, withIntermediateDirectories: true)
        return place
    }

    func remove() { try? FileManager.default.removeItem(atPath: directory) }

    /// Marks entries as being applied.
    @discardableResult
    func apply() throws -> (ApplyMark, ApplyMarkFile) {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        try file.writeAtTraps()
        mark.begin(Self.range.uid, from: Self.range.indexes.lowerBound, through: Self.range.indexes.upperBound)
        return (mark, file)
    }

    /// Returns the entries that the next startup would suspect of having crashed the process.
    func suspect() throws -> ApplyMark.Range? {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        file.close()
        return mark.suspect
    }

    /// Recurses until `depth` reaches `end`, to overflow the stack.
    @inline(never)
    static func descend(from depth: Int, to end: Int) -> Int {
        depth == end ? depth : descend(from: depth + 1, to: end) / 2 + depth
    }
}
