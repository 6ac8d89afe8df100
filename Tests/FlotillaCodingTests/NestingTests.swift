import Foundation
import Testing

@testable import FlotillaCoding

/// Tests the nesting limit of 64 levels: how levels are counted, and the error message.
@Suite struct NestingTests {
    /// Encodes `value` inside `levels` nested lists.
    private struct Nested: Encodable {
        var levels: Int
        var value: any Encodable
        func encode(to encoder: any Encoder) throws {
            var list = encoder.unkeyedContainer()
            if levels == 1 { try list.encode(value) } else { try list.encode(Nested(levels: levels - 1, value: value)) }
        }
    }

    private struct Comment: Encodable { var replies: [Comment] = [] }
    private enum Document: Encodable {
        case empty
        case list(items: [Document])
    }
    private enum Colour: String, Encodable { case red }

    private func failure(of value: some Encodable) -> String? {
        do { return try CodedValue.write(value) { _ in nil } } catch { return "\(error)" }
    }

    @Test func `a nesting error names the limit and the beginning of the path`() {
        let thread = (1...32).reduce(Comment()) { inner, _ in Comment(replies: [Comment(), inner]) }
        #expect(
            failure(of: ["thread": thread]) == "the value at thread.replies.1.replies.1.replies… can't be encoded: "
                + "Array<Comment> is nested in more than 64 levels")
    }

    @Test func `the path in a nesting error includes enum cases and truncates long keys`() throws {
        let document = (1...32).reduce(Document.empty) { inner, _ in .list(items: [inner]) }
        let message = try #require(failure(of: [String(repeating: "k", count: 1_000): document]))
        #expect(message.hasPrefix("the value at \(String(repeating: "k", count: 48)).list.items.0.list.items… "))
    }

    @Test func `each container counts as one nesting level`() {
        let valuesByLevels: [[any Encodable]] = [
            [1, "text", Int?.some(1), Colour.red, UUID(), Date(), [UInt8]([1])],
            [[Int](), Set([1]), ["a": 1], [UUID(): 1], Data([1])],
            [Comment(), Document.empty, Decimal(1)],
        ]
        for (levels, values) in valuesByLevels.enumerated() {
            for value in values {
                #expect(failure(of: Nested(levels: 64 - levels, value: value)) == nil, "\(value)")
                #expect(failure(of: Nested(levels: 65 - levels, value: value)) != nil, "\(value)")
            }
        }
    }
}
