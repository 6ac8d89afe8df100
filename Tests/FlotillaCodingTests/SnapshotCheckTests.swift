import FlotillaCoding
import FlotillaWire
import Foundation
import HashTreeCollections
import NIOCore
import Testing

@testable import FlotillaMachine

/// Tests the check with which a node compares a snapshot with the state, and what it records about fields.
@Suite struct SnapshotCheckTests {
    private struct Shelf<Value: Codable & Sendable>: CodableMachine {
        static var cachedFields: Set<String> { ["cache"] }
        static var droppedFields: Set<String> { ["fax"] }
        var value: Value?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Bool, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Bool, at context: QueryContext) -> Bool { query }
    }

    private struct Sale: Codable, Hashable {
        enum CodingKeys: CodingKey { case id }
        var id = 1
        var buyer = ""
        var cache = 0
    }

    private struct SaleByID: Codable, Hashable {
        enum CodingKeys: CodingKey { case id }
        var id = 1
        var buyer = ""
        static func == (left: Self, right: Self) -> Bool { left.id == right.id }
        func hash(into hasher: inout Hasher) { hasher.combine(id) }
    }

    private static var configuration: MachineConfiguration {
        get throws { MachineConfiguration(cluster: try ClusterName("shelf"), settings: ByteBuffer()) }
    }

    private func snapshot<Value: Codable & Sendable>(
        of value: Value
    ) throws -> (pieces: [ByteBuffer], fields: DeclaredFields?) {
        let host = try MachineHost<Shelf<Value>>(configuration: Self.configuration)
        host.machine.value = value
        let state = try #require(host.freeze())
        return try state.verified?() ?? ([], nil)
    }

    private func unstored(in value: some Codable & Sendable) throws -> String? {
        do { _ = try snapshot(of: value) } catch let error as UnstoredProperty {
            #expect(!error.description.contains("secret"), "the state's data must not reach the log output")
            return error.path
        }
        return nil
    }

    @Test func `an omitted property is found in every kind of container`() throws {
        let sale = Sale(buyer: "secret")
        let found = try [
            unstored(in: sale), unstored(in: [Sale(), sale]), unstored(in: ["secret": sale]), unstored(in: [sale: 1]),
            unstored(in: Set([sale, Sale(id: 2)])), unstored(in: TreeDictionary(dictionaryLiteral: (1, sale))),
            unstored(in: Set([SaleByID(buyer: "secret")])),
        ]
        #expect(found == Array(repeating: "value.buyer", count: 7))
    }

    @Test func `declared caches, and values whose representation changes, are accepted`() throws {
        var bytes = ByteBuffer(string: "abcdef")
        bytes.moveReaderIndex(forwardBy: 2)
        let cached = Sale(cache: 5)
        let found = try [
            unstored(in: [cached]), unstored(in: Set([cached, Sale(id: 2, cache: 7)])),
            unstored(in: [cached: [cached]]),
            unstored(in: [Double.nan]), unstored(in: bytes), unstored(in: Data([1, 2, 3]).dropFirst()),
            unstored(in: [URL(string: "a", relativeTo: URL(string: "http://b/"))]),
            unstored(in: Decimal(string: "1.50")),
            unstored(in: [UUID(): Date()]), unstored(in: Set((0..<50).map { Set([$0, $0 + 1]) })),
        ]
        #expect(found.allSatisfy { $0 == nil }, "\(found)")
    }

    private struct Old: Codable { var name = "anna", phone: String? = "555", note: String? }
    private struct Renamed: Codable { var name: String, mobile: String?, note: String? }
    private struct Extended: Codable { var name = "anna", phone: String? = "555", note: String?, age: Int? = 7 }
    private struct Removed: Codable { var name: String, note: String? }
    private struct WithFax: Codable { var name: String, phone: String?, note: String?, fax: String? }
    private struct Supplier: Codable { var company = "oak", mobile: String? }
    private struct Both<Customer: Codable & Sendable>: Codable { var customer: Customer, supplier = Supplier() }

    /// Returns the fields that are discarded, or `nil` if the snapshot is rejected.
    private func load<Next: Codable & Sendable>(
        _ value: some Codable & Sendable, as type: Next.Type
    ) throws -> [String]? {
        let (pieces, fields) = try snapshot(of: value)
        var buffer = ByteBuffer()
        try #require(fields).encodeTagged(into: &buffer)
        var reader = WireReader(buffer)
        let declared = try #require(try DeclaredFields(taggedIn: &reader))
        let host = try MachineHost<Shelf<Next>>(configuration: Self.configuration)
        for piece in pieces { try host.restore(piece) }
        try host.finishRestore()
        let lost = try #require(host.lostFields)
        return (try? lost.rejectAccidents(since: declared)).map { lost.names }
    }

    @Test func `a renamed optional field is rejected, also if another type has the new name`() throws {
        #expect(try load(["a": Old()], as: [String: Renamed].self) == nil)
        #expect(try load(Both(customer: Old()), as: Both<Renamed>.self) == nil)
    }

    private struct Uncoded: Codable {
        enum CodingKeys: CodingKey { case name, note }
        var name: String, phone: String?, note: String?
    }
    private struct Caching: Codable { var id = 1, cache = 7 }
    private struct Staff: Codable { var name = "bo", age = 1 }
    private struct Firm<Customer: Codable & Sendable>: Codable { var customer: Customer, staff = Staff() }

    @Test func `a property that a release no longer decodes is rejected, unless it is a cache`() throws {
        #expect(try load(["a": [Old()]], as: [String: [Uncoded]].self) == nil)
        #expect(try load([Caching()], as: [Sale].self) == ["cache"])
        #expect(try load(Firm(customer: Extended()), as: Firm<Old>.self) == ["age"], "another type has the property")
    }

    @Test func `an added field, a removed field and a rollback are accepted`() throws {
        #expect(try load([Old()], as: [Extended].self) == [])
        #expect(try load([Old()], as: [Removed].self) == ["phone"])
        #expect(try load([Extended(), Extended(phone: nil, age: nil)], as: [Old].self) == ["age"])
        #expect(try load([Extended()], as: [WithFax].self) == ["age"], "the writer has dropped `fax`")
    }
}
