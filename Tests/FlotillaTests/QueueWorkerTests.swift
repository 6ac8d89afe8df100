import Flotilla
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct QueueWorkerTests {
    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    private func status(of queue: ClusterClient<Queue>) async throws -> Queue.Status {
        guard case .status(let status) = try await queue.query(.status) else { throw TooLate(description: "no status") }
        return status
    }

    @Test func `a worker settles, gives back or leaves alone each job according to its outcome`() async throws {
        try await withNode("queue") { _, client in
            let (queue, notes) = (try client.queue("queue"), Notes())
            for text in ["returns", "throws", "hangs", "postponed", "rejected"] { try await queue.enqueue(text) }
            let worker = Task {
                try await queue.work(concurrency: 2, timeLimit: .seconds(3)) { job in
                    notes.add(job.string)
                    switch job.string {
                    case "throws" where job.deliveries == 1: throw TooLate(description: "a failure")
                    case "hangs" where job.deliveries == 1: try? await Task.sleep(for: .seconds(3_600))
                    case "postponed": try await job.giveBack(after: .seconds(3_600))
                    case "rejected": try await job.reject()
                    default: break
                    }
                }
            }
            try await eventually("all jobs have ended") {
                let found = try await status(of: queue)
                return found.ready + found.held == 0 && notes.all.count == 7
            }
            worker.cancel()
            try await worker.value
            #expect(notes.all.sorted() == ["hangs", "hangs", "postponed", "rejected", "returns", "throws", "throws"])
            let found = try await status(of: queue)
            #expect(found.delayed == 1 && found.dead == 1)
        }
    }

    @Test(arguments: [true, false])
    func `running jobs stay with their worker during a graceful shutdown`(usesLoop: Bool) async throws {
        try await withNode("queue") { _, client in
            let (queue, notes) = (try client.queue("queue"), Notes())
            for number in 1...6 { try await queue.enqueue(json: number) }
            @Sendable func process() async throws {
                notes.add("running")
                try await eventually("the jobs may finish") { notes.all.contains("finish") }
            }
            let worker = Worker {
                guard usesLoop else { return try await queue.work(concurrency: 4) { _ in try await process() } }
                try await withThrowingDiscardingTaskGroup { group in
                    for try await job in queue.jobs(prefetch: 4) {
                        group.addTask {
                            try await process()
                            try await job.settle()
                        }
                    }
                    notes.add("loop ended")
                }
            }
            let group = ServiceGroup(services: [worker], logger: Logger(label: "services"))
            async let running: Void = group.run()
            try await eventually("four jobs run at once") { notes.all.count == 4 }
            await group.triggerGracefulShutdown()
            try await eventually("the loop has ended") { !usesLoop || notes.all.contains("loop ended") }
            // These commands follow any command with which the client might have returned the jobs.
            for number in 7...9 { try await queue.enqueue(json: number) }
            #expect(try await status(of: queue).ready == 5)
            notes.add("finish")
            try await running
            try await eventually("the worker has left") { try await status(of: queue).consumers == 0 }
            #expect(try await status(of: queue).ready == 5 && notes.all.count { $0 == "running" } == 4)
        }
    }

    @Test func `a job that ignores its time limit does not strand the next job`() async throws {
        try await withNode("queue") { _, client in
            let (queue, notes) = (try client.queue("queue"), Notes())
            for text in ["hangs", "next"] { try await queue.enqueue(text) }
            let worker = Task {
                try await queue.work(timeLimit: .milliseconds(100)) { job in
                    notes.add(job.string)
                    try await Task { try await eventually("the job may finish") { notes.all.contains("finish") } }.value
                }
            }
            defer { worker.cancel() }
            try await eventually("the job was given back") {
                try await queue.readyMessages().contains { $0.deliveries == 1 }
            }
            #expect(try await status(of: queue).held == 0 && notes.all == ["hangs"])
            notes.add("finish")
            try await eventually("the worker has its place again") { notes.all.contains("next") }
        }
    }

    @Test func `concurrent jobs are settled in few commands, and each group stays in order`() async throws {
        try await withNode("queue") { _, client in
            let (queue, notes) = (try client.queue("queue"), Notes())
            let padding = String(repeating: ".", count: 100)
            for round in 0..<4 {
                try await queue.enqueue(
                    all: (0..<250).map { Queue.Submission(ByteBuffer(string: "\(round)\(padding)"), group: "\($0)") })
            }
            let before = try await queue.ask(.status).index
            let worker = Task {
                try await queue.work(concurrency: 500) { notes.add("\($0.group ?? "")/\($0.string.prefix(1))") }
            }
            defer { worker.cancel() }
            try await eventually("all jobs are settled") { try await status(of: queue).bytes == 0 }
            #expect(try await queue.ask(.status).index - before < 500)
            let groups = Dictionary(grouping: notes.all) { $0.dropLast() }
            #expect(groups.count == 250 && groups.values.allSatisfy { $0.map(\.last) == ["0", "1", "2", "3"] })
        }
    }

    @Test func `a worker rejects invalid limits`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            #expect(await failure { try await queue.work(concurrency: 0) { _ in } }?.code == .invalidArgument)
            #expect(await failure { try await queue.work(timeLimit: .zero) { _ in } }?.code == .invalidArgument)
        }
    }
}
