import FlotillaKit

struct User: Codable {
    var name: String
}

let client = try await FlotillaClient.connect(to: CommandLine.arguments[1])
let kv = try client.keyValue("kv")
try await kv.put("greeting", "hello")
try await kv.put("user:anna", json: User(name: "Anna"))
print(try await kv.get("greeting")?.string ?? "nothing")
let anna = try await kv.get("user:anna")?.json(User.self)
print(anna?.name ?? "nobody")
for try await item in kv.list(prefix: "user:") { print(item.key.string) }
try await kv.delete("greeting")
print(try await kv.get("greeting")?.string ?? "nothing")
await client.shutdown()
