import FlotillaTestKit
import Logging

/// Counts the crossings of a ferry. Its command and its query are `Nothing`.
struct Crossings: CodableMachine {
    var count = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Nothing, at context: ApplyContext, effects: inout Effects) -> Int {
        count += 1
        return count
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int { count }
}

/// Changes its own state in closures of the SDK, which run on the caller's actor.
actor Captain {
    private var token: FencingToken?
    private var shifts = 0

    func steer(_ locks: ClusterClient<Locks>, _ crew: ClusterClient<Tree>) async throws -> (Bool, Int) {
        try await locks.withLock("wheel") { token = $0 }
        try await crew.keepLease(.seconds(120)) { lease in
            try await crew.put("/captain", "anna", lifetime: .lease(lease))
            shifts += 1
        }
        return (token != nil, shifts)
    }
}

// An application of release 0.5 with an embedded node. Its arguments are the node's address and data directory.
LoggingSystem.bootstrap(StreamLogHandler.standardError(label:))
let arguments = CommandLine.arguments
var configuration = ClientConfiguration()
configuration.timeout = .seconds(30)
configuration.sessionLease = .seconds(120)
let store = try StoreService(
    at: arguments[1], among: [arguments[1]], in: arguments[2], of: Crossings.self, client: configuration)
let running = Task { try await store.run() }
print("ready", try await store.waitUntilReady())
print("crossings", try await store.cluster(of: Crossings.self).process(Nothing()).reply)

let locks = try await store.client.create("bridge", of: Locks.self)
let crew = try await store.client.create("crew", of: Tree.self)
let (hasToken, shifts) = try await Captain().steer(locks, crew)
print("captain", hasToken, shifts)

let cars = try await store.client.create("cars", of: Queue.self)
try await cars.enqueue("van")
for try await job in cars.jobs().prefix(2) {
    if job.deliveries == 1 { try await job.giveBack(after: .zero) } else { try await job.reject() }
}
for try await letter in cars.deadLetters() {
    print("dead letter", letter.string, letter.deliveries, try await cars.requeueDeadLetters([letter.id]))
}

do {
    _ = try await store.client.create("cars", of: CounterMachine.self)
} catch let error as any FlotillaFailure {
    print("refused", error.fate == .notApplied, error.isRetryable)
}

let simulated = try TestCluster(of: Crossings.self)
try simulated.upgrade(member: 1, to: Crossings.self)
print("simulated", try simulated.process(Nothing()))
running.cancel()
_ = await running.result
