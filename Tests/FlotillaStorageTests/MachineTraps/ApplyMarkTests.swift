import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests how `ApplyMark` tracks the entries that were being applied when earlier runs of the process terminated.
@Suite final class ApplyMarkTests {
    private let directory: String
    private let uid = ServerUID(high: 1, low: 2)
    private let other = ServerUID(high: 3, low: 4)

    init() throws {
        directory = NSTemporaryDirectory() + "flotilla-mark-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    }

    /// Deletes the temporary directory, because the test run fails if a test leaves files.
    deinit { try? FileManager.default.removeItem(atPath: directory) }

    private var path: String { "\(directory)/\(ApplyMark.fileName)" }

    /// Simulates one run of a node's process. If `body` calls `begin` without `end`, the run is treated as having
    /// crashed while applying entries.
    @discardableResult
    private func process<Value>(_ body: (ApplyMark) throws -> Value) throws -> Value {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        let value = try body(mark)
        try file.write(file.page)
        return value
    }

    @Test func `entries that were being applied during two crashes stay blocked until they are cleared`() throws {
        try process { $0.begin(uid, from: 7, through: 20) }
        #expect(try process { $0.suspect } == ApplyMark.Range(uid: uid, indexes: 7...20))
        try process { second in
            #expect(second.suspect == nil, "an end while nothing was applied is not one in a row")
            second.begin(uid, from: 7, through: 20)
        }
        try process { $0.begin(uid, from: 10, through: 30) }
        try process { third in
            #expect(third.poison(of: uid) == 10...20)
            #expect(third.poison(of: other) == nil)
        }
        #expect(try process { $0.poison(of: uid) } == 10...20, "it stays so")
        try process { $0.clear(uid) }
        #expect(try process { $0.poison(of: uid) } == nil)
    }

    @Test func `entries that are applied successfully after a crash are no longer suspected of causing it`() throws {
        try process { $0.begin(uid, from: 7, through: 20) }
        try process { second in
            second.begin(uid, from: 1, through: 15)
            second.end(uid, through: 15)
            #expect(second.suspect != nil)
            second.begin(uid, from: 16, through: 30)
            second.end(uid, through: 30)
            #expect(second.suspect == nil)
            second.begin(uid, from: 7, through: 20)
        }
        #expect(try process { $0.poisoned }.isEmpty)
    }

    @Test func `a mark file with a newer version is rejected, and a corrupted file is reported and replaced`() throws {
        try process { $0.begin(uid, from: 7, through: 20) }
        var bytes = try Data(contentsOf: URL(fileURLWithPath: path))
        #expect(bytes.count == ApplyMarkPage.byteCount)
        bytes[4] = 2
        try bytes.write(to: URL(fileURLWithPath: path))
        #expect { try process { _ in } } throws: { error in
            (error as? StorageError)?.code == .version && "\(error)".contains(path)
        }
        #expect(try Data(contentsOf: URL(fileURLWithPath: path)) == bytes, "what a newer program has written stays")
        bytes[0] = 0xff
        try bytes.write(to: URL(fileURLWithPath: path))
        let (mark, file, corruption) = try ApplyMark.open(in: directory)
        #expect(corruption?.file == path)
        #expect(mark.suspect == nil)
        try file.write(file.page)
        file.close()
        let next = try ApplyMark.open(in: directory)
        #expect(next.corruption == nil)
        next.file.close()
    }

    @Test func `the apply mark's file has the documented format`() throws {
        try process { $0.begin(uid, from: 1, through: 4) }
        try process { $0.begin(uid, from: 2, through: 3) }
        try process { $0.begin(other, from: 7, through: 0x0102) }
        try process { $0.begin(other, from: 300, through: 300) }
        let words: [UInt64] = [
            0x1_4154_4c46, 1, 3, 4, 300, 300, 3, 4, 7, 0x0102, 1, 1, 2, 2, 3,
        ]
        var expected = Data(words.flatMap { word in (0..<8).map { UInt8(truncatingIfNeeded: word >> ($0 * 8)) } })
        expected.append(Data(count: ApplyMarkPage.byteCount - expected.count))
        #expect(try Data(contentsOf: URL(fileURLWithPath: path)) == expected)
    }

    @Test func `only the newest poisoned ranges are kept, and a corrupted range count is harmless`() throws {
        for number in 1...200 {
            let server = ServerUID(high: 9, low: UInt64(number))
            for _ in 1...2 { try process { $0.begin(server, from: 1, through: 1) } }
        }
        try process { mark in
            #expect(mark.poisoned.count == 125)
            #expect(mark.poison(of: ServerUID(high: 9, low: 200)) == 1...1)
        }
        var bytes = try Data(contentsOf: URL(fileURLWithPath: path))
        for place in 80..<88 { bytes[place] = 0xff }
        try bytes.write(to: URL(fileURLWithPath: path))
        #expect(try process { $0.poisoned }.count == 125)
    }

    @Test func `an error when creating the file names the path`() throws {
        #expect { try ApplyMark.open(in: "\(directory)/nowhere") } throws: { error in
            "\(error)".contains("\(directory)/nowhere/apply.mark")
        }
    }
}
