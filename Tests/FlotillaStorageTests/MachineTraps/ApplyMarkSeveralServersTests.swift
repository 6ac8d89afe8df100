import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests a node on which several members crash the process, as happens when state machines of the same type have the
/// same bug. After a restart, the members apply their entries in a random order.
@Suite final class ApplyMarkSeveralServersTests {
    private let directory: String

    init() throws {
        directory = NSTemporaryDirectory() + "flotilla-several-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    }

    /// Deletes the temporary directory, because the test run fails if a test leaves files.
    deinit { try? FileManager.default.removeItem(atPath: directory) }

    /// Simulates one run of a node's process: opens the `ApplyMark`, calls `body`, and saves the mark as it is when the
    /// process terminates.
    private func process(_ body: (ApplyMark) throws -> Void) throws {
        let (mark, file, _) = try ApplyMark.open(in: directory)
        defer { file.close() }
        try body(mark)
        try file.write(file.page)
    }

    @Test(arguments: [2, 100]) func `each member crashes its node at most twice`(count: Int) throws {
        let servers = (1...count).map { ServerUID(high: 9, low: UInt64($0)) }
        for _ in 1...2 {
            for server in servers {
                try process { mark in
                    #expect(mark.poison(of: server) == nil)
                    mark.begin(server, from: 7, through: 20)
                }
            }
        }
        try process { mark in for server in servers { #expect(mark.poison(of: server) == 7...20, "\(server)") } }
    }

    @Test func `applying a member's entries clears the crash suspicion only for that member`() throws {
        let (bad, good) = (ServerUID(high: 9, low: 1), ServerUID(high: 9, low: 2))
        for server in [bad, good] { try process { $0.begin(server, from: 7, through: 20) } }
        try process { mark in
            mark.begin(good, from: 7, through: 20)
            mark.end(good, through: 20)
            mark.begin(bad, from: 7, through: 20)
        }
        try process { mark in
            #expect(mark.poison(of: bad) == 7...20)
            mark.begin(good, from: 7, through: 20)
        }
        try process { #expect($0.poison(of: good) == nil) }
    }
}
