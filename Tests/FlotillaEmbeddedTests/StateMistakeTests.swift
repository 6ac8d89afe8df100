import FlotillaClient
import FlotillaCoding
import FlotillaEmbedded
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import Foundation
import Logging
import TestSupport
import Testing

/// Tests what a node with default settings does about ordinary mistakes in a state machine.
@Suite(.timeLimit(.minutes(2)), .realTime) final class StateMistakeTests {
    private protocol Contact: Codable, Sendable {
        init(_ text: String)
        var text: String { get }
    }

    private struct Phone: Contact {
        var phone: String?
        init(_ text: String) { phone = text }
        var text: String { phone ?? "none" }
    }

    private struct Mobile: Contact {
        var mobile: String?
        init(_ text: String) { mobile = text }
        var text: String { mobile ?? "none" }
    }

    private struct PhoneAndNote: Contact {
        var phone: String?
        var note: String?
        init(_ text: String) { (phone, note) = (text, text) }
        var text: String { phone ?? "none" }
    }

    private struct Unstored: Contact {
        enum CodingKeys: CodingKey { case note }
        var phone: String?
        var note: String?
        init(_ text: String) { phone = text }
        var text: String { phone ?? "none" }
    }

    private struct Book<Entry: Contact>: CodableMachine {
        static var registryName: String { "Book" }
        var entries: [Entry] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ text: String, at context: ApplyContext, effects: inout Effects) {
            entries.append(Entry(text))
        }
        func answer(_ query: Bool, at context: QueryContext) -> [String] { entries.map(\.text) }
    }

    private struct Holds: CodableMachine {
        var deadlines: [String: Date] = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ seat: String, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Bool, at context: QueryContext) -> Bool { query }
    }

    private let directory = NSTemporaryDirectory() + "flotilla-mistakes-" + UUID().uuidString
    private let log = LoggedLines()
    private let timeout = Duration.seconds(20)

    deinit { try? FileManager.default.removeItem(atPath: directory) }

    /// Runs a node with the code `Book<Entry>` on the test's data directory.
    private func run<Entry: Contact>(
        _ entry: Entry.Type, _ body: (FlotillaClient, ClusterClient<Book<Entry>>) async throws -> Void
    ) async throws {
        let logger = Logger(label: "node") { [log] _ in LoggedLinesHandler(lines: log) }
        let store = try StoreService(
            in: directory, machines: .shipped(and: Book<Entry>.self, Holds.self), logger: logger)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await store.run() }
            try await store.waitForLeader()
            try await body(store.client, try store.client.cluster("book", of: Book<Entry>.self))
            group.cancelAll()
            try await group.waitForAll()
        }
    }

    private func write<Entry: Contact>(as entry: Entry.Type) async throws {
        try await run(entry) { client, book in
            _ = try await client.create("book", of: Book<Entry>.self, timeout: timeout)
            try await book.process("555", timeout: timeout)
            try await book.takeSnapshot(timeout: timeout)
        }
    }

    private func expectEntry<Entry: Contact>(as entry: Entry.Type) async throws {
        try await run(entry) { _, book in
            let texts = try await book.query(true, timeout: timeout)
            #expect(texts == ["555"])
        }
    }

    @Test func `a snapshot that omits a property fails, and the log keeps the property`() async throws {
        let error = await #expect(throws: FlotillaError.self) { try await self.write(as: Unstored.self) }
        #expect(error?.message.contains("`entries.phone`") == true && log.contain("`entries.phone`"))
        try await expectEntry(as: Unstored.self)
    }

    @Test func `a renamed optional field halts the member, and the old code finds its data again`() async throws {
        try await write(as: Phone.self)
        try await run(Mobile.self) { _, book in
            let error = await #expect(throws: FlotillaError.self) { try await book.query(true, timeout: self.timeout) }
            #expect(error?.code == .halted && log.contain("'phone'", "'mobile'"))
        }
        try await expectEntry(as: Phone.self)
    }

    @Test func `a rollback discards an added field, and keeps one copy of the snapshot`() async throws {
        try await write(as: PhoneAndNote.self)
        for _ in 0..<2 {
            try await expectEntry(as: Phone.self)
        }
        let copies = try FileManager.default.contentsOfDirectory(atPath: "\(directory)/discarded/fields")
        #expect(copies.count == 1 && log.contain("'note'", "discarded/fields/\(copies[0])"))
        let kept = try await DiscardedServer(in: "\(directory)/discarded/fields/\(copies[0])", files: AsyncFiles())
        #expect(kept.snapshot != nil && kept.lack == nil)
    }

    @Test func `a cluster with ignored declarations is not created, and a handle checks its state machine`()
        async throws
    {
        try await run(Phone.self) { client, _ in
            let ignored = await #expect(throws: FlotillaError.self) {
                try await client.create("holds", of: Holds.self, timeout: self.timeout)
            }
            #expect(ignored?.code == .invalidArgument && ignored?.message.contains("`deadlines`") == true)
            _ = try await client.create("visits", of: Counter.self, timeout: timeout)
            let wrong = await #expect(throws: FlotillaError.self) {
                try await client.cluster("visits", of: Book<Phone>.self).process("room 12")
            }
            #expect(wrong?.code == .invalidArgument)
        }
    }
}
