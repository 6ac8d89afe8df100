import Flotilla
import Foundation
import NIOCore
import Testing

@testable import FlotillaSQS

@Suite struct MessageTests {
    private let cluster = ClusterID(high: 1, low: 2)

    @Test func `a receipt handle is refused by another cluster, and after any digit has changed`() throws {
        let handle = ReceiptHandle(
            cluster: cluster, receipt: Queue.Receipt(id: 7, count: 3), deliveredAt: LeaderTime(nanosecondsSince1970: 9))
        #expect(try ReceiptHandle(handle.text, of: cluster) == handle)
        #expect(throws: SQSError.self) { try ReceiptHandle(handle.text, of: ClusterID(high: 1, low: 3)) }
        for position in 0..<handle.text.count {
            var digits = Array(handle.text)
            digits[position] = digits[position] == "0" ? "1" : "0"
            #expect(throws: SQSError.self) { try ReceiptHandle(String(digits), of: cluster) }
        }
    }

    @Test func `message text excludes exactly the characters that XML excludes`() {
        let excluded = (0...0x10400).compactMap(Unicode.Scalar.init).filter { !String($0).isMessageText }.map(\.value)
        #expect(excluded == Array(0...8) + [11, 12] + Array(14...31) + [0xfffe, 0xffff])
    }

    @Test func `Foundation reads every character of a response as it was written`() throws {
        let text = String(String.UnicodeScalarView((0...0x2100).compactMap(Unicode.Scalar.init)))
        let json: JSON = ["absent": nil, text: .list([.text(text), .text("")])]
        let decoded = try JSONDecoder().decode([String: [String]].self, from: Data(json.encoded.readableBytesView))
        #expect(decoded == [text: [text, ""]])
    }

    @Test func `a tenant has only the clusters with its own prefix`() throws {
        let clusters = try ["jobs", "shop:jobs", "shop:a:b", "shopping:jobs", "a b"].map { try ClusterName($0) }
        let shop = try #require(TenantName("shop"))
        #expect(clusters.map { shop.queue(of: $0)?.text } == [nil, "jobs", nil, nil, nil])
        #expect(clusters.map { TenantName.default.queue(of: $0)?.text } == ["jobs", nil, nil, nil, nil])
    }
}
