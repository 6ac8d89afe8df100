import FlotillaTestNode
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import Flotilla

/// Tests `fate`, which tells whether a failed command was applied.
@Suite(.serialized, .timeLimit(.minutes(1)), .realTime) struct FateTests {
    @Test func `every error code has the expected fate`() {
        func fate(_ code: FlotillaError.Code) -> FlotillaError.Fate { FlotillaError(code, "").fate }
        // Enumerate all codes that have a name, so that the test fails if a new code is missing from `fate` or from the
        // set below.
        let codes = (1...UInt16.max).lazy.map { FlotillaError.Code(rawValue: $0) }
            .prefix { !$0.description.hasPrefix("error_") }
        let unknown: Set<FlotillaError.Code> = [.outcomeUnknown, .halted, .sessionExpired, .internalError]
        #expect(codes.contains(.notNew))
        for code in codes where code != .replyGone {
            #expect(fate(code) == (unknown.contains(code) ? .unknown : .notApplied), "\(code)")
        }
        #expect(fate(.replyGone) == .applied)
        #expect(FlotillaError(timeoutWithOpenOutcome: "").fate == .unknown)
        #expect(fate(FlotillaError.Code(rawValue: 9_999)) == .unknown, "a code of a later release")
    }

    @Test func `every error type has a fate, and says whether a retry can help`() throws {
        let (lease, forbidden) = (Tree.Lease(id: 1), FlotillaError(.forbidden, ""))
        let cases: [((any Error)?, FlotillaError.Fate, Bool)] = [
            (FlotillaError(.noLeader, ""), .notApplied, true),
            (FlotillaError(.outcomeUnknown, ""), .unknown, true),
            (FlotillaError(.replyGone, ""), .applied, false),
            (FlotillaError(.init(rawValue: 9_999), ""), .unknown, false),
            (FlotillaError.clientWasShutDown, .notApplied, false),
            (LockLost(lock: "a", token: 1), .unknown, true),
            (LockLost(lock: "a", token: 1, cause: forbidden), .unknown, false),
            (LeaseLost(lease: lease), .unknown, true),
            (LeaseLost(lease: lease, cause: forbidden), .unknown, false),
            (WireError(.truncated, ""), .unknown, false),
            (CancellationError(), .unknown, false),
            (DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "")), .unknown, false),
            (#expect(throws: EncodingError.self) { try ByteBuffer(json: Double.nan) }, .unknown, false),
            (#expect(throws: NameError.self) { try ClusterName("") }, .notApplied, false),
        ]
        for (error, fate, isRetryable) in cases {
            let failure = try #require(error as? any FlotillaFailure)
            #expect(failure.fate == fate && failure.isRetryable == isRetryable, "\(failure)")
        }
    }

    /// Runs a test with a client of a node that replies to every command with undecodable bytes.
    private func withBabbler(_ body: (FlotillaClient) async throws -> Void) async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster(on: [node])
        let leads = cluster.leads(KeyValue())
        node.follow { received in
            guard case .commands(_, let items) = received else { return leads(received) }
            let replies = items.map {
                (correlation: $0.correlation, index: LogIndex(1), reply: ByteBuffer(string: "?"))
            }
            return [cluster.results(replies, from: node)]
        }
        let client = try await FlotillaClient.connect(to: "\(node.address)")
        let result: Result<Void, any Error>
        do { result = .success(try await body(client)) } catch { result = .failure(error) }
        await client.shutdown()
        await node.stop()
        try result.get()
    }

    @Test func `a command whose reply cannot be decoded has the fate applied`() async throws {
        try await withBabbler { client in
            let kv = try client.keyValue("kv")
            let error = await failure { try await kv.put("a", "b") }
            #expect(error?.code == .replyGone && error?.fate == .applied)
            let pipeline = kv.pipeline(openCommands: 1)
            try await pipeline.submit(.delete(KeyValue.Key("a")), correlation: 1)
            pipeline.finish()
            for await batch in pipeline.notifications {
                for command in batch.commands {
                    guard case .failure(let error) = command.result else { throw TooLate(description: "it was read") }
                    #expect(error.code == .replyGone && error.fate == .applied)
                }
            }
        }
    }

    @Test func `the SDK's errors provide a localizedDescription`() {
        let error: any Error = FlotillaError(.busy, "the queue is full")
        #expect(error.localizedDescription == "busy: the queue is full")
        let name: (any Error)? = #expect(throws: NameError.self) { try ClusterName("") }
        #expect(name?.localizedDescription == "invalid cluster name: it is empty")
        #expect("\((LockLost(lock: "a", token: 7) as any Error).localizedDescription)".contains("lock 'a' was lost"))
    }
}
