import FlotillaEmbeddedKit
import Hummingbird
import Logging
import ServiceLifecycle
import UnixSignals

/// Samples of README.md and docs/; `Tests/scripts/check-docs` compares them with the pages. Most name fixed addresses, so they
/// are compiled and not run.
enum Programs {
    // MARK: README.md and docs/start/swift-service.md

    static func claimOnce() async throws {
        let own = CommandLine.arguments[1]  // start one process for each address
        let hosts = ["127.0.0.1:7411", "127.0.0.1:7412", "127.0.0.1:7413"]
        let store = try StoreService(at: own, among: hosts, in: "data-\(own)", of: Usernames.self)
        let running = Task { try await store.run() }  // or add `store` to your ServiceGroup
        try await store.waitUntilReady()
        let names = store.cluster(of: Usernames.self)
        print(try await names.process(.claim(name: "anna")).reply)  // true in one process only
        try await running.value
    }

    static func serve() async throws {
        let number = Int(CommandLine.arguments[1]) ?? 1
        let hosts = ["127.0.0.1:7411", "127.0.0.1:7412", "127.0.0.1:7413"]
        let store = try StoreService(at: hosts[number - 1], among: hosts, in: "data-\(number)", of: Usernames.self)
        let names = store.cluster(of: Usernames.self)

        let router = Router()
        router.put("names/:name") { _, context -> HTTPResponse.Status in
            let name = try context.parameters.require("name")
            return try await names.process(.claim(name: name)).reply ? .created : .conflict
        }
        router.get("names/:name") { _, context in
            try await names.query(context.parameters.require("name")) ? "taken\n" : "free\n"
        }

        var app = Application(router: router, configuration: .init(address: .hostname(port: 8080 + number)))
        app.addServices(store)
        app.beforeServerStarts { try await store.waitUntilReady() }
        try await app.runService()
    }

    // MARK: docs/build/embedding.md

    static func runStore(_ logger: Logger) async throws {
        let hosts = ["app-1:7401", "app-2:7401", "app-3:7401"]
        let store = try StoreService(at: "app-1:7401", among: hosts, in: "data", of: Usernames.self)
        try await ServiceGroup(services: [store], gracefulShutdownSignals: [.sigterm], logger: logger).run()
    }

    static func configure(at own: String, among hosts: [String]) throws -> StoreService {
        let anyInterface = try NodeAddress("0.0.0.0:7401")
        let store = try StoreService(
            at: own, among: hosts, in: "data", of: Usernames.self,
            configure: { node in
                node.listen = anyInterface
                node.certsDirectory = "/etc/signup/certs"
            })
        return store
    }

    static func claim(for tenant: String, at own: String, among hosts: [String]) async throws -> Bool {
        let store = try StoreService(at: own, among: hosts, in: "data", machines: .shipped(and: Usernames.self))
        let names = try await store.client.create("names-\(tenant)", of: Usernames.self)
        let isMine = try await names.process(.claim(name: "anna")).reply
        return isMine
    }

    static func limitCalls(at own: String, among hosts: [String]) throws -> StoreService {
        let store = try StoreService(
            at: own, among: hosts, in: "data", machines: .shipped(and: Usernames.self), machineThreads: 16
        ) {
            $0.kernel.machineCallLimit = .seconds(10)
        }
        return store
    }

    static func addWorkers(of store: StoreService) async throws {
        var app = Application(router: Router())
        app.addServices(store, Mailer(store: store), Janitor(store: store))
        try await app.runService()
    }

    static func countNames(in store: StoreService) async throws -> Int {
        let count = try await store.node.query(store.id, of: Usernames.self) { names, _ in names.taken.count }
        return count
    }

    // MARK: docs/build/client.md

    static func runClient(beside server: some Service, _ logger: Logger) async throws {
        let client = try FlotillaClient(to: ["app-1:7401", "app-2:7401"])
        let services = ServiceGroup(services: [client, server], gracefulShutdownSignals: [.sigterm], logger: logger)
        try await services.run()
    }

    static func claimAndAsk(_ client: FlotillaClient) async throws -> Bool {
        let names = try await client.create("names", of: Usernames.self)
        let isMine = try await names.process(.claim(name: "anna")).reply
        let isTaken = try await names.query("ben")
        return isMine && isTaken
    }

    // MARK: docs/build/locks.md

    static func lock(
        _ client: FlotillaClient, cleanUp: @escaping @Sendable (LogIndex) async throws -> Void
    ) async throws {
        let locks = try await client.create("locks", of: Locks.self, lease: .seconds(5))
        try await locks.withLock("nightly") { token in try await cleanUp(token) }
    }

    static func elect(
        _ locks: ClusterClient<Locks>, schedule: @escaping @Sendable () async throws -> Void
    ) async throws {
        try await locks.lead("scheduler", as: "app-1") { _ in try await schedule() }
        print(try await locks.holder(of: "scheduler")?.name ?? "nobody")
    }

    // MARK: docs/build/queues.md

    struct Mail: Codable {
        var address: String
    }

    static func enqueue(_ client: FlotillaClient) async throws {
        let mails = try await client.create("mails", of: Queue.self, lease: .seconds(10))
        try await mails.enqueue(json: Mail(address: "anna@example.com"))
        try await mails.enqueue(json: Mail(address: "ben@example.com"), key: "order-17", delay: .seconds(60))
        try await mails.enqueue("welcome", group: "customer-17", attributes: ["language": "en"])
        try await mails.changeLimits(deliveriesMax: 5)
        try await mails.changeOptions(maximumAge: .seconds(86_400), deduplicationWindow: .seconds(300))
    }

    static func take(from mails: ClusterClient<Queue>, send: (Mail) async throws -> Void) async throws {
        for mail in try await mails.take(10, for: .seconds(30), waiting: .seconds(20)) {
            try await send(mail.json(Mail.self))
            try await mails.remove(mail.receipt)
        }
    }

    static func work(on mails: ClusterClient<Queue>, send: (Mail) async -> Bool) async throws {
        for try await job in mails.jobs(prefetch: 4) {
            guard let mail = try? job.json(Mail.self) else {
                try await job.reject()
                continue
            }
            if await send(mail) { try await job.settle() } else { try await job.giveBack() }
        }
    }

    static func runWorker(
        on mails: ClusterClient<Queue>, send: @escaping @Sendable (Mail) async throws -> Void
    ) async throws {
        try await mails.work(concurrency: 8, timeLimit: .seconds(30)) { job in
            try await send(job.json(Mail.self))
        }
    }

    static func postpone(_ job: QueueJob) async throws {
        try await job.giveBack(after: .seconds(30))
    }

    static func requeue(in mails: ClusterClient<Queue>) async throws {
        for try await letter in mails.deadLetters() {
            print(letter.id, letter.deliveries, letter.string)
            try await mails.requeueDeadLetters([letter.id])
        }
    }

    // MARK: docs/build/messages.md

    static func watch(_ banner: ClusterClient<Banner>) async throws {
        let (_, messages) = try await banner.messages()
        print(try await banner.process(.watch).reply)
        for try await message in messages {
            switch message {
            case .message(let text, _): print(text)
            case .interrupted, .sessionChanged: print(try await banner.process(.watch).reply)
            case .applied: break
            }
        }
    }

    static func audit(at own: String, among hosts: [String]) throws -> StoreService {
        let audit = machineHandler { (text: String, call) in print("\(call.server) now shows", text) }
        let store = try StoreService(at: own, among: hosts, in: "data", of: Banner.self, handlers: ["audit": audit])
        return store
    }

    static func claimAll(_ wanted: [String], in names: ClusterClient<Usernames>) async throws {
        let pipeline = names.pipeline()
        let submitting = Task {
            defer { pipeline.finish() }
            for (number, name) in wanted.enumerated() {
                try await pipeline.submit(.claim(name: name), correlation: UInt64(number))
            }
        }
        for await batch in pipeline.notifications {
            for command in batch.commands { print(wanted[Int(command.correlation)], command.result.map(\.reply)) }
        }
        try await submitting.value
    }

    // MARK: docs/build/state-machines.md

    struct Lookup: WireCodable {
        var seat: String
        func encode(into buffer: inout ByteBuffer) { buffer.writeWholeText(seat) }
        init(from reader: inout WireReader) throws(WireError) { seat = try reader.wholeText() }
    }

    static func expire(_ event: MachineEvent, _ deadlines: [String: LeaderTime], at context: ApplyContext) {
        guard case .timeout(let seat) = event, let end = deadlines[seat], end <= context.time else { return }
    }
}
