import FlotillaStorage
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests what `ApplyMarkWatch` saves for the case that the process is killed and can't run a signal handler.
@Suite final class ApplyMarkWatchTests {
    private let directory: String
    private let uid = ServerUID(high: 1, low: 2)

    init() throws {
        directory = NSTemporaryDirectory() + "flotilla-watch-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    }

    /// Deletes the temporary directory, because the test run fails if a test leaves files.
    deinit { try? FileManager.default.removeItem(atPath: directory) }

    /// Returns the `ApplyMark` that the next startup would load if the process were killed now.
    private func left() throws -> ApplyMark {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        file.close()
        return mark
    }

    @Test func `only slowly applied entries are saved to the file, and they are removed once applied`() throws {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        var watch = ApplyMarkWatch(file)
        var changes = [try watch.look()]
        mark.begin(uid, from: 7, through: 20)
        changes.append(try watch.look())
        #expect(try left().suspect == nil)
        mark.end(uid, through: 20)
        mark.begin(uid, from: 21, through: 30)
        changes.append(try watch.look())
        #expect(try left().suspect == nil, "these are others")
        changes.append(try watch.look())
        #expect(try left().suspect == ApplyMark.Range(uid: uid, indexes: 21...30))
        mark.end(uid, through: 30)
        changes.append(try watch.look())
        #expect(try left().suspect == nil)
        #expect(changes == [false, true, true, false, true])
    }

    @Test func `the oldest entries on worker threads are saved to the file`() throws {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        var watch = ApplyMarkWatch(file, gate: mark.gate)
        let (older, newer) = (ApplyMark.Range(uid: uid, indexes: 7...20), ApplyMark.Range(uid: .none, indexes: 1...2))
        mark.gate.runInBackground(older) {
            mark.gate.runInBackground(newer) { for _ in 1...4 { _ = try? watch.look() } }
        }
        #expect(try left().suspect == older)
        _ = try watch.look()
        #expect(try left().suspect == nil)
    }

    @Test func `entries that have just started don't replace earlier slow entries in the file`() throws {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        var watch = ApplyMarkWatch(file)
        mark.begin(uid, from: 7, through: 20)
        for _ in 1...2 { _ = try watch.look() }
        #expect(try left().suspect == ApplyMark.Range(uid: uid, indexes: 7...20))
        mark.end(uid, through: 20)
        mark.begin(uid, from: 21, through: 21)
        _ = try watch.look()
        #expect(try left().suspect == nil)
    }

    @Test func `clearing a member's poisoned entries is saved to the file and survives a restart`() throws {
        for _ in 1...2 {
            let (mark, file, _) = try ApplyMark.open(in: directory)
            mark.begin(uid, from: 7, through: 20)
            try file.write(file.page)
            file.close()
        }
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        var watch = ApplyMarkWatch(file)
        _ = try watch.look()
        #expect(try left().poison(of: uid) == 7...20)
        mark.clear(uid)
        // The next check must save the cleared state immediately, even though other entries are being applied.
        mark.begin(uid, from: 1, through: 6)
        _ = try watch.look()
        #expect(try left().poison(of: uid) == nil)
    }

    @Test(.requiresLinux)
    func `each check reports a full disk as an error, and the apply mark remains usable`() throws {
        try FileManager.default.createSymbolicLink(
            atPath: "\(directory)/\(ApplyMark.fileName)", withDestinationPath: "/dev/full")
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        var watch = ApplyMarkWatch(file)
        for _ in 1...3 {
            mark.begin(uid, from: 7, through: 20)
            #expect { try watch.look() } throws: { ($0 as? FileSystemError)?.isOutOfSpace == true }
            mark.end(uid, through: 20)
        }
    }
}
