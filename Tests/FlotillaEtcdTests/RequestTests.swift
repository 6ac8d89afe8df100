import EtcdMessages
import Flotilla
import Foundation
import NIOCore
import NIOHPACK
import SwiftProtobuf
import Testing

@testable import FlotillaEtcd

struct RequestTests {
    private func transaction(_ json: String) throws -> TxnRequest {
        try TxnRequest(request: JSONRequest.encode(JSONRequest.split(Array(json.utf8))[0], as: TxnRequest.self))
    }

    @Test(arguments: [
        (#"{"extra":1,"compare":[{},{"result":"GRAETER"}]}"#, "compare[1].result: "),
        (#"{"success":[{"request_put":{"key":"*"}}]}"#, "success[0].request_put.key: "),
        (#"{"failure":[{"requestRange":{"limit":1.5}}]}"#, "failure[0].requestRange.limit: "),
        (#"{"compare":[{"key":"YQ==","target":9}]}"#, "compare.target: 9 "),
        (#"{"compare":[{"key":"YQ==","target":-9223372036854775808}]}"#, "compare[0].target: "),
        (#"{"x":1,"compare":[{"key":"YQ==","result":4294967297}]}"#, "compare[0].result: "),
        (#"{"compare":{}}"#, "compare: "), ("[]", "the body: "), ("{", "the body has no complete"),
        ("{]", "the body is not JSON"),
        (String(repeating: "[", count: 33), "the request has more than 32 levels"),
    ])
    func `the error for an invalid JSON request names the invalid field`(json: String, start: String) {
        let error = #expect(throws: EtcdError.self) { try Tree.Transaction(transaction(json), room: 128) }
        #expect(error?.code == .invalidArgument && error?.message.hasPrefix(start) == true, "\(error?.message ?? "")")
    }

    @Test func `the search for an invalid field parses a limited number of partial requests`() throws {
        let many = Array(repeating: #"{"key":"YQ==","result":"LESS"}"#, count: 4_000).joined(separator: ",")
        let error = #expect(throws: EtcdError.self) { try transaction(#"{"x":1,"compare":[\#(many),{"result":"?"}]}"#) }
        #expect(error?.message.hasPrefix("compare[4000].result: ") == true, "equal elements are parsed only once")
        let unknown = (0..<1_000).map { #""x\#($0)":"""# }.joined(separator: ",")
        #expect(throws: EtcdError(.invalidArgument, "the request has too many unknown fields")) {
            try transaction("{\(unknown)}")
        }
    }

    @Test func `unknown JSON fields and nulls are ignored, and the last of two duplicate fields wins`() throws {
        let request = try transaction(
            #"{"x":{"y":[1]},"success":null,"compare":[{"key":"YQ==","key":"Yg==","z":true}]}"#)
        #expect(request == .with { $0.compare = [.with { $0.key = Data("b".utf8) }] })
    }

    @Test(arguments: ["+/8=", "-_8", #"\u002B\/8\u003d"#, #"+/\r\n8=\u000a"#])
    func `base64 in JSON may contain escapes and line breaks`(text: String) throws {
        let request = try transaction(#"{"x":"\\n\u0022\u005c\"\u20ac","compare":[{"k\u0065y":"\#(text)"}]}"#)
        #expect(request.compare.map(\.key) == [Data([0xfb, 0xff])])
    }

    @Test func `a JSON body is split between its top-level objects, and never inside a string`() throws {
        let objects = [#"{"a":"}\"{\\"}"#, #" {"b":[{}]}"#].map { Array($0.utf8) }
        #expect(try JSONRequest.split(objects[0] + objects[1] + [10]) == objects)
        #expect(throws: EtcdError.self) { try JSONRequest.split(Array(String(repeating: "{}", count: 10_001).utf8)) }
        #expect(try JSONRequest.split([]) == [Array("{}".utf8)])
    }

    @Test func `a protobuf request that is too deeply nested or too large is rejected`() throws {
        let deep = (0..<20).reduce(TxnRequest()) { inner, _ in .with { $0.success = [.with { $0.requestTxn = inner }] }
        }
        #expect(throws: RequestLimits.tooDeep) { try TxnRequest(request: deep.encoded()) }
        #expect(throws: EtcdError.requestTooLarge) { try RequestLimits(bytes: 2_000).check(byteCount: 2_001) }
        let wide = TxnRequest.with { $0.compare = Array(repeating: Compare(), count: 20_000) }
        let nested = TxnRequest.with { $0.failure = [.with { $0.requestTxn = wide }] }
        #expect(throws: EtcdError.tooManyOperations) { try TxnRequest(bounded: nested.encoded()) }
        let long = try TxnRequest.with { $0.success = [try .with { $0.requestPut.value = Data(try wide.encoded()) }] }
        #expect(try TxnRequest(bounded: long.encoded()) == long)
    }

    @Test func `gRPC messages can arrive byte by byte, and an oversized one is rejected from its prefix`() throws {
        var (partial, messages) = (ByteBuffer(), [Encoded]())
        for byte in ByteBuffer(grpcMessages: [[1, 2], [], [3]]).readableBytesView {
            partial.writeInteger(byte)
            if let message = try partial.readGRPCMessage(within: RequestLimits()) { messages.append(message) }
        }
        #expect(messages == [[1, 2], [], [3]])
        partial.writeBytes([0, 0, 0x20, 0, 1])
        #expect(throws: EtcdError(.resourceExhausted, "grpc: received message larger than max (2097153 vs. 2097152)")) {
            try partial.readGRPCMessage(within: RequestLimits())
        }
    }

    @Test(arguments: [0, 110, 111, 238, 239, 1_900]) func `the grpc-message trailer is percent-encoded`(
        length: Int
    ) throws {
        let more = String(repeating: "x", count: length)
        var block = ByteBuffer.grpcTrailers(for: EtcdError(.notFound, "a\r\n%ü" + more), withHead: false)
        var decoder = HPACKDecoder(allocator: ByteBufferAllocator())
        #expect(try decoder.decodeHeaders(from: &block)["grpc-message"] == ["a%0D%0A%25%C3%BC" + more])
    }

    @Test func `the calls of a store share one memory limit, and free their reservations when released`() throws {
        let meter = StoreMeter(bufferLimit: 10_000, in: GatewayMemory(limit: nil))
        let first = try Reservation(of: meter)
        try withExtendedLifetime(Reservation(of: meter)) {
            #expect(throws: EtcdError.tooManyRequests) { try Reservation(of: meter) }
            #expect(throws: EtcdError.tooManyRequests) { try first.add(5_000) }
        }
        try first.add(5_000)
    }

    @Test func `all stores share the gateway's memory, and a busy store cannot block an idle store`() throws {
        let memory = GatewayMemory(limit: 96 << 20)
        let calls = try (0..<2).map { _ in try Reservation(of: StoreMeter(bufferLimit: 1 << 30, in: memory)) }
        try calls[0].add((15 << 20) - 2 * Reservation.callBytes)
        #expect(throws: EtcdError.tooManyRequests) { try calls[0].add(1) }
        #expect(throws: EtcdError.tooManyRequests) { try calls[1].add(1 << 20) }
        try calls[1].add(100_000)
        calls[0].remove(2 << 20)
        try calls[1].add(1 << 20)
    }
}
