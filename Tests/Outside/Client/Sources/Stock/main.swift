import FlotillaKit

let client = try await FlotillaClient.connect(to: CommandLine.arguments[1])
let kv = try client.keyValue("kv")
let left = try await kv.update("stock") { item in String((Int(item?.string ?? "") ?? 10) - 1) }
print(left)
// Perform a read-modify-write without `update`. The second put returns `false`, because `seen` is outdated by then.
let seen = try await kv.get("stock")
print(try await kv.put("stock", "8", ifUnchanged: seen))
print(try await kv.put("stock", "7", ifUnchanged: seen))
await client.shutdown()
