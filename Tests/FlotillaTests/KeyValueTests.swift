import Flotilla
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests the public API of the key-value store against a real node.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct KeyValueTests {
    @Test func `keys and values of every ByteConvertible type can be stored and read back`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            let bytes: [UInt8] = [0, 255, 7]
            try await kv.put("text", "grün")
            try await kv.put("part", "a greeting".dropFirst(2))
            try await kv.put("bytes", bytes)
            try await kv.put("data", Data(bytes))
            try await kv.put("buffer", ByteBuffer(bytes: bytes))
            try await kv.put(bytes, "under bytes")
            #expect(try await kv.get("text")?.string == "grün")
            #expect(try await kv.get("part")?.string == "greeting")
            for key in ["bytes", "data", "buffer"] { #expect(try await kv.get(key)?.data == Data(bytes)) }
            #expect(try await kv.get(Data(bytes))?.string == "under bytes")
            #expect(try await kv.get("nothing") == nil)
        }
    }

    @Test func `JSON values are stored as plain text with sorted keys`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            try await kv.put("scores", json: ["b": 2, "a": 1])
            #expect(try await kv.get("scores")?.string == #"{"a":1,"b":2}"#)
            #expect(try await kv.get("scores")?.json([String: Int].self) == ["a": 1, "b": 2])
            try await kv.put("text", json: "a text")
            #expect(try await kv.get("text")?.string == #""a text""#)
            await #expect(throws: DecodingError.self) { try await kv.get("text")?.json(Int.self) }
        }
    }

    @Test func `a conditional put succeeds only if the key is unchanged or still absent`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            let nothing = try await kv.get("a")
            #expect(try await kv.put("a", "1", ifUnchanged: nothing))
            #expect(try await !kv.put("a", "2", ifUnchanged: nothing), "it is there by now")
            let one = try await kv.get("a")
            #expect(try await kv.put("a", json: 2, ifUnchanged: one))
            #expect(try await !kv.put("a", "3", ifUnchanged: one), "it has changed since")
            #expect(try await kv.get("a")?.string == "2")
            let refused = await failure { _ = try await kv.put("b", "3", ifUnchanged: one) }
            #expect(refused?.code == .invalidArgument, "what was seen of another key says nothing about this one")
            #expect(try await kv.get("b") == nil)
        }
    }

    @Test func `concurrent updates of one key lose no increment`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<8 {
                    group.addTask {
                        for _ in 0..<10 {
                            try await kv.update("sum", timeout: .seconds(60)) {
                                String((Int($0?.string ?? "") ?? 0) + 1)
                            }
                        }
                    }
                }
                try await group.waitForAll()
            }
            #expect(try await kv.get("sum")?.string == "80")
        }
    }

    /// Calls `update` twice from the main actor, with a closure that mutates a local variable, and returns the values
    /// that the closure saw.
    @MainActor private func updateTwice(_ kv: ClusterClient<KeyValue>) async throws -> [String?] {
        var seen: [String?] = []
        for _ in 0..<2 {
            try await kv.update("a") { item in
                seen.append(item?.string)
                return "b"
            }
        }
        return seen
    }

    @Test func `an update's closure can mutate state that belongs to the caller's actor`() async throws {
        try await withNode("kv") { _, client in
            let seen = try await updateTwice(try client.keyValue("kv"))
            #expect(seen == [nil, "b"])
        }
    }

    @Test func `a listing returns the keys of all pages in order, and respects its prefix and limit`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            let names = (0..<2_100).map { "user:\(10_000 + $0)" }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for name in names + ["tool:1", "user", "usez"] { group.addTask { try await kv.put(name, "x") } }
                try await group.waitForAll()
            }
            func keys(_ listing: KeyValueListing) async throws -> [String] {
                try await listing.reduce(into: []) { $0.append($1.key.string) }
            }
            #expect(try await keys(kv.list(prefix: "user:")) == names)
            #expect(try await keys(kv.list(prefix: "user:", limit: 1_500)) == Array(names.prefix(1_500)))
            #expect(try await keys(kv.list(limit: 2)) == ["tool:1", "user"])
            #expect(try await keys(kv.list(prefix: "user:", limit: 0)) == [])
            #expect(try await keys(kv.list(prefix: "nobody")) == [])
        }
    }

    @Test func `an empty or oversized key is rejected with invalidArgument`() async throws {
        try await withNode("kv") { _, client in
            let kv = try client.keyValue("kv")
            for refused in [
                await failure { try await kv.put("", "a") },
                await failure { try await kv.put(String(repeating: "a", count: 5_000), "a") },
                await failure { _ = try await kv.put("", "a", ifUnchanged: nil) },
                await failure { try await kv.delete("") },
            ] {
                #expect(refused?.code == .invalidArgument && refused?.fate == .notApplied)
            }
            #expect(try await !kv.delete("a"))
            try await kv.put("a", "b")
            #expect(try await kv.delete("a"))
        }
    }
}
