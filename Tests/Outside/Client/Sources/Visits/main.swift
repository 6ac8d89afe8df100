import FlotillaKit

let client = try await FlotillaClient.connect(to: CommandLine.arguments[1])
let visits = try client.counter("visits")
print(try await visits.add(1), try await visits.value())
await client.shutdown()
