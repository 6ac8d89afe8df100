import FlotillaTestKit
import Foundation
import Testing

@testable import TestSupport

/// The tests that docs/build/testing.md shows, and the upgrade of docs/build/changing-state-machines.md.
@Suite(.timeLimit(.minutes(1)), .realTime) struct TestingPageTests {
    @Test func `a name stays taken when the leader dies`() throws {
        let names = try TestCluster(of: Usernames.self)
        #expect(try names.process(.claim(name: "anna")))
        names.stop(try names.leader)
        #expect(try !names.process(.claim(name: "anna")))
    }

    @Test func `a real store takes a name`() async throws {
        let directory = NSTemporaryDirectory() + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let store = try StoreService(in: directory, of: Usernames.self)
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            try await store.waitUntilReady()
            #expect(try await store.cluster(of: Usernames.self).process(.claim(name: "anna")).reply)
            group.cancelAll()
        }
    }

    @Test func `a watcher gets the new text, and the handler is called`() throws {
        let banner = try TestCluster(of: Banner.self)
        let session = try banner.openSession()
        try banner.process(.watch, in: session)
        try banner.process(.set(text: "sale"))
        try banner.advance(by: .seconds(1))
        #expect(try banner.takeMessages(to: session) == ["sale"])
        #expect(banner.takeHandlerCalls().map(\.handler) == ["audit"])
    }

    @Suite struct Upgrade {
        typealias OldUsernames = DocsTests.Usernames

        struct Usernames: CodableMachine {
            enum Command: FlotillaCodable {
                case claim(name: String)
                case release(name: String)  // new
            }
            var taken: Set<String> = []
            var lastReleased: String?  // new

            static var versions: ClosedRange<MachineVersion> { 0...1 }
            static func introduced(_ command: Command) -> MachineVersion {
                if case .release = command { 1 } else { 0 }
            }

            init(configuration: MachineConfiguration) {}
            mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Bool {
                switch command {
                case .claim(let name): return taken.insert(name).inserted
                case .release(let name):
                    lastReleased = name
                    return taken.remove(name) != nil
                }
            }
            mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
                if case .versionChanged(let old, let new) = event, old < 1, new >= 1 {
                    taken.insert("admin")
                }
            }
            func answer(_ name: String, at context: QueryContext) -> Bool { taken.contains(name) }
        }

        @Test func `a new command waits for all members`() throws {
            let mixed = try TestCluster(of: OldUsernames.self).upgrade(member: 1, to: Usernames.self)
            try mixed.transferLeadership(to: 1)
            let error = #expect(throws: FlotillaError.self) { try mixed.process(.release(name: "anna")) }
            #expect(error?.code == .unsupported)
        }

        @Test func `new code reads the old snapshot and log`() throws {
            let old = try TestCluster(of: OldUsernames.self)
            try old.process(.claim(name: "anna"))
            try old.takeSnapshot()
            try old.process(.claim(name: "ben"))
            let new = try old.upgrade(to: Usernames.self)
            #expect(try new.query("anna") && new.query("ben"))
            #expect(try new.process(.release(name: "ben")))
        }
    }
}
