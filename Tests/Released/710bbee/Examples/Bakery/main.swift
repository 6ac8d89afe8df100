import FlotillaEmbedded
import FlotillaFoundation
import FlotillaResult
import Foundation
import HashTreeCollections
import Logging

/// The loaves that are for sale. A command returns a `Result`, and a query can throw.
struct Shelf: CodableMachine, MachineWithThrowingQueries {
    enum Problem: Error, FlotillaCodable { case unknown, soldOut }

    static var droppedFields: Set<String> { ["prices"] }
    var counts: TreeDictionary<String, Int> = ["rye": 1]
    var estimatedMemoryBytes: Int? { counts.count * 64 }

    init(configuration: MachineConfiguration) {}

    func mayGrow(_ loaf: String) -> Bool { false }

    mutating func apply(_ loaf: String, at context: ApplyContext, effects: inout Effects) -> Result<Int, Problem> {
        guard let count = counts[loaf], count > 0 else { return .failure(.soldOut) }
        counts[loaf] = count - 1
        return .success(count - 1)
    }

    func answer(_ loaf: String, at context: QueryContext) throws -> Int {
        guard let count = counts[loaf] else { throw Problem.unknown }
        return count
    }
}

// An application of release 0.4 with an embedded node. Its arguments are the node's address and data directory.
LoggingSystem.bootstrap(StreamLogHandler.standardError(label:))
let arguments = CommandLine.arguments
var configuration = ClientConfiguration()
configuration.timeout = .seconds(30)
let store = try StoreService(
    at: arguments[1], among: [arguments[1]], in: arguments[2], of: Shelf.self, client: configuration
) { node in
    node.kernel.memoryMaxBytes = 1 << 30
}
let running = Task { try await store.run() }
try await store.waitForLeader()
try await store.client.waitUntilReady()

let shelf = store.cluster(of: Shelf.self)
print("sold", try await shelf.process("rye").reply.get(), try await shelf.process("rye").reply == .failure(.soldOut))
do {
    print("spelt", try await shelf.query("spelt"))
} catch let error as FlotillaError {
    print("query refused", error.code == .refused)
}

let orders = try await store.client.create("orders", of: Tree.self)
try await orders.resize(to: 1)
try await orders.changeLimits(historySeconds: 600, historyBytes: 32 << 20)
let limits: Tree.Settings = try await orders.limits()
print("limits", limits.historySeconds, limits.historyBytes ?? 0)

try await orders.withProjection(of: "/orders/*", as: Int.self) { [orders] projection in
    var changes = projection.changes.makeAsyncIterator()
    try await orders.put("/orders/anna", json: 2)
    var batch = await changes.next()
    while batch?.isEmpty == true { batch = await changes.next() }
    for change in batch ?? [] { print("change", change.path, change.old ?? 0, change.new ?? 0) }
    print("has an age", projection.age >= .zero)
}

print("date", Int(LeaderTime(Date(timeIntervalSince1970: 86_400)).date.timeIntervalSince1970))
running.cancel()
_ = await running.result
