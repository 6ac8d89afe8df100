import Flotilla
import Foundation
import TestSupport
import Testing

/// Tests the `LockWorker` example with real processes. The worker that holds the lock is the only one that works.
@Suite(.serialized, .realProcesses) struct LockTests {
    @Test func `when the lock holder is killed, the next worker takes over with a higher token`() async throws {
        try await withWorkers { cluster, _, work, workers in
            for (leading, next) in [("w1", "w2"), ("w2", "w3")] {
                let last = try await work.line(by: leading)
                try #require(workers[leading]).signal(SIGKILL)
                try await workers[leading]?.ended()
                let first = try await work.line(by: next)
                #expect(first.token > last.token)
            }
            try work.check()
            #expect(try work.lines.map(\.worker).uniqued == ["w1", "w2", "w3"], "in the order in which they came")
        }
    }

    @Test func `when the Raft leader is killed, the lock holder keeps the lock and its token`() async throws {
        try await withWorkers { cluster, client, work, _ in
            let locks = try client.locks("locks")
            for _ in 0..<2 {
                let leader = try await leaderNode(of: try client.cluster("locks", of: Counter.self))
                try await cluster[leader].killed()
                try await work.goesOn()
                // The new Raft leader must know the lock's holder and both waiters.
                let holder = try await locks.holder(of: "leader")
                #expect(holder?.name == "w1" && holder?.waiting == 2)
                #expect(try work.lines.last?.token == holder?.token.rawValue)
                try await cluster.restart(leader)
                try await work.goesOn()
            }
            try work.check()
            #expect(try Set(work.lines.map(\.worker)) == ["w1"])
            #expect(try Set(work.lines.map(\.token)).count == 1)
        }
    }

    @Test func `a worker that was suspended past its lease does not use its old token, and waits again`() async throws {
        try await withWorkers { _, client, work, workers in
            let sleeper = try #require(workers["w1"])
            let last = try await work.line(by: "w1")
            try await work.betweenLines { try await sleeper.stopped() }
            let next = try await work.line(by: "w2")
            #expect(next.token > last.token)
            sleeper.signal(SIGCONT)
            _ = try await eventually("it waits again") {
                try await client.locks("locks").holder(of: "leader")?.waiting == 2 ? true : nil
            }
            try await work.goesOn()
            try work.check()
            #expect(try work.lines.last?.worker == "w2")
            // A worker that shuts down gracefully must release the lock to the next worker.
            workers["w2"]?.signal(SIGTERM)
            #expect(try await workers["w2"]?.ended() == 0)
            _ = try await work.line(by: "w3")
            try work.check()
        }
    }

    @Test func `the shared file rejects a token that is lower than an earlier token`() async throws {
        try await withWorkers(["w1"], on: 1, after: "token 1000000 worker w0\n") { _, _, work, workers in
            let worker = try #require(workers["w1"])
            _ = try await eventually("it is refused") { worker.printed.contains(" is refused") ? true : nil }
            #expect(try work.lines.map(\.worker) == ["w0"])
        }
    }

    // MARK: Workers

    /// Starts the workers in order, each after the previous worker holds the lock or is waiting for it, and runs
    /// `body`.
    private func withWorkers(
        _ names: [String] = ["w1", "w2", "w3"], on nodes: Int = 3, after content: String = "",
        _ body: (LocalCluster, FlotillaClient, Work, [String: ProgramProcess]) async throws -> Void
    ) async throws {
        try await LocalCluster.with(nodes) { cluster in
            let client = try await cluster.client(timeout: .seconds(60))
            let locks = try await client.create("locks", of: Locks.self, on: cluster.names.map(\.description))
            try await cluster.waitForAgreement(in: "locks")
            let work = Work(file: cluster.directory.appending(path: "work"))
            try Data(content.utf8).write(to: work.file)
            try await ProgramProcess.Group.with(in: cluster.directory) { programs in
                var workers: [String: ProgramProcess] = [:]
                for (position, name) in names.enumerated() {
                    let worker = try programs.start(
                        "LockWorker",
                        [
                            cluster.endpointList, name, work.file.path(percentEncoded: false),
                            "--interval-milliseconds", "20",
                        ])
                    workers[name] = worker
                    _ = try await eventually("\(name) leads or waits") {
                        try await locks.holder(of: "leader")?.waiting == position ? true : nil
                    }
                }
                try await body(cluster, client, work, workers)
            }
            await client.shutdown()
        }
    }

    /// The shared file to which the lock holder appends lines with its token and name.
    private struct Work {
        struct Line: Equatable {
            var token: UInt64
            var worker: String
        }

        let file: URL

        var lines: [Line] {
            get throws {
                // Drop the text after the last line feed, which is still being written.
                try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n").dropLast().map { line in
                    let words = line.split(separator: " ")
                    guard words.count == 4, words[0] == "token", words[2] == "worker", let token = UInt64(words[1])
                    else { throw EndToEndError("a worker wrote: \(line)") }
                    return Line(token: token, worker: String(words[3]))
                }
            }
        }

        /// Runs `body` while no worker holds the `flock` on the file. A worker that was suspended while holding it
        /// would block the other workers.
        func betweenLines(_ body: () async throws -> Void) async throws {
            let descriptor = open(file.path(percentEncoded: false), O_RDONLY | O_CLOEXEC)
            guard descriptor >= 0 else { throw EndToEndError("can't open the file of the workers: \(errno)") }
            defer { close(descriptor) }
            _ = try await eventually("the lock of the file") { flock(descriptor, LOCK_EX | LOCK_NB) == 0 ? true : nil }
            try await body()
        }

        /// Waits until the file's last line is from `worker`, and returns that line.
        func line(by worker: String) async throws -> Line {
            try await eventually("a line by \(worker)") { try lines.last.flatMap { $0.worker == worker ? $0 : nil } }
        }

        func goesOn() async throws {
            let before = try lines.count
            _ = try await eventually("ten more lines") { try lines.count > before + 10 ? true : nil }
        }

        /// Checks that tokens never decrease, and that each token belongs to only one worker.
        func check() throws {
            var owners: [UInt64: String] = [:]
            var last: UInt64 = 0
            for line in try lines {
                #expect(line.token >= last, "token \(line.token) after \(last)")
                #expect(owners[line.token, default: line.worker] == line.worker, "token \(line.token)")
                owners[line.token] = line.worker
                last = line.token
            }
        }
    }
}

extension [String] {
    /// The strings with consecutive duplicates removed.
    fileprivate var uniqued: [String] {
        reduce(into: []) { if $0.last != $1 { $0.append($1) } }
    }
}
