import Flotilla

// An application of release 0.2. Its argument is the address of a fleet's only node, n1.
var configuration = ClientConfiguration()
configuration.timeout = .seconds(30)
let client = try await FlotillaClient.connect(to: CommandLine.arguments[1], configuration: configuration)

struct Desk: Codable {
    var user: String
}

let desks = try await client.create("desks", machine: "kv", of: KeyValue.self)
try await desks.put("desk:1", json: Desk(user: "Anna"))
let seen = try await desks.get("desk:1")
let isFirst = try await desks.put("desk:1", json: Desk(user: "Ben"), ifUnchanged: seen)
let isSecond = try await desks.put("desk:1", json: Desk(user: "Cleo"), ifUnchanged: seen)
let plan: String = try await desks.update("plan") { ($0?.string ?? "") + "open" }
let sameDesks = try await client.create("desks", machine: "kv", of: KeyValue.self, timeout: .seconds(30))
print("desks", isFirst, isSecond, plan, try await sameDesks.get("desk:1")?.json(Desk.self).user ?? "nobody")

let guests: ClusterClient<Counter> = try await client.create("guests", machine: "counter", on: ["n1"])
try await guests.add(2)
print("guests", try await client.counter("guests").value(consistency: .consistent))

do {
    _ = try await client.create("guests", machine: "kv", of: KeyValue.self)
} catch let error as FlotillaError {
    print("another machine", error.code == .invalidArgument, error.fate == .notApplied)
}

let letters = try await client.create("letters", machine: "queue", of: Queue.self)
try await letters.changeLimits(deliveriesMax: 3)
try await letters.enqueue("later", delay: .seconds(3_600))
try await letters.enqueue("now", key: "first")
for try await letter in letters.jobs() {
    print("letters", letter.string, try await letter.settle(), try await letters.limits().deliveriesMax)
    break
}

let doors: LockCluster = try await client.createLocks("doors")
let isHolder = try await doors.withLock("front", waiting: .seconds(30)) { [doors] token in
    try await doors.holder(of: "front")?.token == token
}
print("doors", isHolder, try await doors.lead("porter") { _ in "leads" })

let list: FlotillaClient.ClusterList = try await client.clusterList()
let listed = list.clusters.filter { $0.name == desks.name }
print("list", listed.map(\.machine), list.nodes.map(\.description), list.silent.count)

let overviews = try await client.overviews()
print("overviews", overviews.nodes.map(\.node.name.description), overviews.silent.count)

let upgrade: UpgradeStatus = try await client.upgradeStatus()
print("upgrade", upgrade.isWhole, upgrade.outdated.count, upgrade.machines.contains { $0.name == "kv" })

// The fleet has never had this node.
let unknown = try NodeName("n9")
do {
    let silent: [SilentNode] = try await client.forgetNode(unknown)
    print("forgotten", silent.count)
} catch let error as FlotillaError {
    print("not forgotten", error.code == .invalidArgument)
}
do {
    let silent: [SilentNode] = try await client.rebuildNode(unknown, timeout: .seconds(30))
    print("rebuilt", silent.count)
} catch let error as FlotillaError {
    print("not rebuilt", error.code == .invalidArgument)
}

try await client.deleteCluster(guests.name)
await client.shutdown()
