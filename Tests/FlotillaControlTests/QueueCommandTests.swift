import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests the `flotilla queue` subcommands.
@Suite("Queues", .timeLimit(.minutes(1)), .realTime, .serialized)
struct QueueCommandTests {
    /// A queue with messages 1 to 4, of which 1 to 3 are dead letters.
    private func queue() -> Queue {
        var queue = Queue()
        var effects = Effects()
        let context = ApplyContext(
            index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: 0)
        for text in ["a", "b", "c", "d"] {
            _ = queue.apply(.enqueue(ByteBuffer(string: text)), at: context, effects: &effects)
        }
        _ = queue.apply(.reject([1, 2, 3]), at: context, effects: &effects)
        return queue
    }

    @Test("Dead letters are listed, revived and dropped")
    func deadLetters() async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(queue()) }) { endpoint, _ in
            func run(_ arguments: String...) async -> Ran {
                await flotilla(["queue"] + arguments + ["--cluster", "jobs", "--endpoints", endpoint])
            }
            #expect(await run("dead").output == "1\ta\n2\tb\n3\tc\n")
            #expect(await run("revive", "1").exitCode == 0)
            #expect(await run("dead").output == "2\tb\n3\tc\n")
            #expect(await run("drop", "2").exitCode == 0)
            #expect(await run("status").output.hasPrefix("ready\t2\nheld\t0\ndead\t1\n"))
            // An ID that is not a dead letter causes exit code 1, but the other IDs are still processed.
            for command in ["revive", "drop"] {
                let ran = await run(command, "4")
                #expect(ran.exitCode == 1 && ran.errors.contains("some of these IDs are not dead letters"))
            }
            #expect(await run("drop", "3", "4").exitCode == 1)
            #expect(await run("dead").output == "")
            #expect(await run("status").output.hasPrefix("ready\t2\n"))
            #expect(await run("drop").exitCode == 2)
        }
    }

    @Test("peek shows waiting messages without consuming them, and purge deletes them all")
    func waitingMessages() async throws {
        var queue = Queue()
        var effects = Effects()
        let context = ApplyContext(
            index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: 0)
        for number in 1...1_500 {
            _ = queue.apply(.enqueue(ByteBuffer(string: "\(number)")), at: context, effects: &effects)
        }
        _ = queue.apply(.reject([1]), at: context, effects: &effects)
        try await withNode(machine: "queue", cluster: "jobs", { [queue] in $0.leads(queue, version: 4) }) {
            endpoint, node in
            func run(_ arguments: String...) async -> Ran {
                await flotilla(["queue"] + arguments + ["--cluster", "jobs", "--endpoints", endpoint])
            }
            #expect(await run("peek", "--count", "2").output == "2\t2\n3\t3\n")
            #expect(await run("purge").output == "1499 messages in jobs; add --yes to remove them\n")
            #expect(node.commands.isEmpty)
            #expect(await run("purge", "--yes").output == "removed 1499 messages from jobs\n")
            #expect(await run("peek").output == "")
            #expect(await run("dead").output == "1\t1\n")
        }
    }

    @Test("Limits are shown, and changed while the queue runs")
    func limits() async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(queue()) }) { endpoint, _ in
            func run(_ arguments: String...) async -> Ran {
                await flotilla(["queue"] + arguments + ["--cluster", "jobs", "--endpoints", endpoint])
            }
            #expect(await run("limits").output == "deliveries-max\t20\nmessages-max\t1000000\nbytes-max\t268435456\n")
            let changed = await run("limits", "--messages-max", "4", "--deliveries-max", "5", "--output", "json")
            #expect(changed.output.contains("\"deliveries_max\":5") && changed.output.contains("\"messages_max\":4"))
            #expect(await run("enqueue", "e").exitCode == 1, "4 messages are there")
            #expect(await run("limits", "--bytes-max", "0").exitCode == 2)
            #expect(await run("limits").output.hasPrefix("deliveries-max\t5\nmessages-max\t4\n"))
        }
    }

    @Test("A message enqueued with --delay is counted as delayed and is not visible to peek")
    func delay() async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(queue()) }) { endpoint, _ in
            func run(_ arguments: String...) async -> Ran {
                await flotilla(["queue"] + arguments + ["--cluster", "jobs", "--endpoints", endpoint])
            }
            #expect(await run("enqueue", "later", "--delay", "0.5").output == "5\n")
            #expect(await run("status").output.hasSuffix("delayed\t1\n"))
            #expect(await run("peek").output == "4\td\n")
            #expect(await run("enqueue", "never", "--delay", "1e10").exitCode == 2)
        }
    }

    @Test("A binary message is printed unchanged as text, and in Base64 as JSON")
    func binaryMessage() async throws {
        var queue = Queue()
        var effects = Effects()
        let context = ApplyContext(
            index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: 0)
        let body: [UInt8] = [0xff, 0x00, 0x41]
        _ = queue.apply(.enqueue(ByteBuffer(bytes: body)), at: context, effects: &effects)
        _ = queue.apply(.reject([1]), at: context, effects: &effects)
        try await withNode(machine: "queue", cluster: "jobs", { [queue] in $0.leads(queue) }) { endpoint, _ in
            let command = ["queue", "dead", "--cluster", "jobs", "--endpoints", endpoint]
            let plain = await flotilla(command)
            #expect(plain.bytes == Array("1\t".utf8) + body + Array("\n".utf8))
            let json = await flotilla(command + ["--output", "json"])
            #expect(json.output.contains("\"message_base64\":\"/wBB\"") && !json.output.contains("\"message\":"))
        }
    }

    /// Runs `body` with a function that runs a subcommand, given as words and standard input, on an empty queue.
    private func withQueue(_ body: (@Sendable (String, [UInt8]) async -> Ran) async throws -> Void) async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(Queue(), version: 4) }) { endpoint, _ in
            try await body { line, input in
                let words = line.split(separator: " ").map(String.init)
                return await flotilla(["queue"] + words + ["--cluster", "jobs", "--endpoints", endpoint], input: input)
            }
        }
    }

    @Test("Delayed messages are listed and purged, and their keys can be used again")
    func delayedMessages() async throws {
        try await withQueue { run in
            #expect(await run("enqueue wrong --delay 60 --key k", []).output == "1\n")
            #expect(await run("peek --delayed", []).output == "1\t1970-01-01T00:01:00.000Z\twrong\n")
            let kept = await run("purge --yes", [])
            #expect(
                kept.output == "removed 0 messages from jobs\n"
                    && kept.errors.contains("1 delayed message, which --delayed"))
            #expect(await run("purge --delayed --yes", []).output == "removed 1 message from jobs\n")
            #expect(await run("enqueue right --key k", []).output == "2\n")
        }
    }

    @Test("A message is taken, hidden and removed with its receipt")
    func takes() async throws {
        try await withQueue { run in
            _ = await run("enqueue a --group g --attribute n=x=y --attribute o=", [])
            #expect(await run("take", []).output == "1:1\ta\n")
            #expect(await run("take", []).exitCode == 1)
            #expect(await run("hide 1:1 --for 0", []).exitCode == 0)
            let again = await run("take --output json", []).output
            #expect(
                again.contains(#""attributes":{"n":"x=y","o":""},"deliveries":2"#) && again.contains(#""group":"g""#))
            #expect(await run("remove 1:1", []).errors.contains("message 1 is no longer hidden"))
            #expect(await run("remove 1:2", []).exitCode == 0)
            #expect(await run("remove 1", []).errors.contains("message 1 does not exist"))
            for line in ["hide 1 --for 1", "remove 1:", "take --count 257", "enqueue", "enqueue a --attribute n"] {
                #expect(await run(line, []).exitCode == 2, "\(line)")
            }
        }
    }

    @Test(
        "Each line of the input is a message, however the file was saved",
        arguments: [
            Array("a\n\né b\n".utf8), Array("\u{FEFF}a\r\n \r\né b".utf8), Array("a\ré b\r".utf8),
            "\u{FEFF}a\r\né b\r\n".utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] },
        ])
    func lines(input: [UInt8]) async throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "flotilla-lines-\(UUID())")
        try Data(input).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        try await withQueue { run in
            #expect(await run("enqueue --lines \(file.path)", []).output == "1\n2\n")
            #expect(await run("peek", []).output == "1\ta\n2\té b\n")
        }
    }

    @Test("A failure in the middle of the input says which lines were added")
    func partialInput() async throws {
        try await withQueue { run in
            let invalid = await run("enqueue --lines -", Array("a\nb\n".utf8) + [0xff, 10])
            #expect(
                invalid.exitCode == 3 && invalid.errors.contains("up to line 2 were added")
                    && invalid.errors.contains("line 3"))
            _ = await run("limits --messages-max 3", [])
            let full = await run("enqueue --lines -", Array("c\nd\n".utf8))
            #expect(
                full.exitCode == 3 && full.errors.contains("line 1 were added: the queue jobs is full")
                    && full.output == "3\n")
        }
    }

    @Test("Options and the absence of a delivery limit are shown and changed")
    func options() async throws {
        try await withQueue { run in
            _ = await run("options --max-age 60 --label a=1 --label b=2", [])
            let changed = await run("options --deduplication-window 0.5 --remove-label a", [])
            #expect(changed.output == "max-age\t60\ndeduplication-window\t0.5\nlabel\tb=2\n")
            #expect(await run("limits --deliveries-max unlimited", []).output.hasPrefix("deliveries-max\tunlimited\n"))
            #expect(await run("limits --deliveries-max 4294967296", []).exitCode == 2)
        }
    }

    @Test("On a terminal a message is escaped")
    func escapes() async throws {
        try await withNode(machine: "queue", cluster: "jobs", { $0.leads(Queue()) }) { endpoint, _ in
            let options = ["--cluster", "jobs", "--endpoints", endpoint]
            _ = await flotilla(["queue", "enqueue", "a\n\u{1B}"] + options)
            #expect(await flotilla(["queue", "peek"] + options, isTerminal: true).output == "1\ta\\n\\x1B\n")
            #expect(await flotilla(["queue", "peek"] + options).output == "1\ta\n\u{1B}\n")
        }
    }
}
