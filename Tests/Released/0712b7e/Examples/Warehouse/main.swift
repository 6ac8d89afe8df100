import Flotilla

// An application of release 0.3. Its argument is the address of a fleet's only node, n1.
var configuration = ClientConfiguration()
configuration.timeout = .seconds(30)
configuration.sessionLease = .seconds(120)
configuration.home = try NodeName("n1")
let client = try await FlotillaClient.connect(to: CommandLine.arguments[1], configuration: configuration)

let tree = try await client.create("warehouse", of: Tree.self)
let first: Int64 = try await tree.put("/stock/oak", json: 41)
let watch: TreeWatch = try await tree.watch("/orders/*")
try await tree.transaction { transaction in
    let left = try await transaction.get("/stock/oak")?.json(Int.self) ?? 0
    try transaction.put("/stock/oak", json: left - 1)
    try transaction.put("/orders/anna", "oak", lifetime: .whileExists("/stock/oak"))
}
for try await item in tree.list("/stock/*") {
    print("stock", item.path, item.string, item.version, try await tree.get(item.path, at: first)?.string ?? "none")
}
try await tree.withProjection(of: "/stock/**", as: Int.self) { stock in print("projection", stock["/stock/oak"] ?? 0) }

try await tree.delete("/stock/oak")
for try await change in watch.prefix(2) { print("change", change.path, change.cause) }

let atWork = try await tree.withLease(.seconds(120)) { [tree] lease in
    try await tree.put("/workers/ben", "10.0.0.7:80", lifetime: .lease(lease))
    return try await tree.count("/workers/*")
}
print("workers", atWork, try await client.tree("warehouse").exists("/workers"))

let gates = try await client.create("gates", of: Locks.self, lease: .seconds(120))
let holder = try await gates.withLock("north", as: "ben") { [gates] _ in try await gates.holder(of: "north")?.name }
print("gates", holder ?? "nobody")

let roster: Roster? = try await client.roster()
let servers: [ServerSummary]? = try await client.servers(named: ServerID("gates@n1"))
print("fleet", roster?.nodes.map(\.name.description) ?? [], servers?.map(\.machine) ?? [])
await client.shutdown()
