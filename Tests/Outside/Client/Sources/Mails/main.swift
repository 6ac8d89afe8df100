import FlotillaKit

let client = try await FlotillaClient.connect(to: CommandLine.arguments[1])
let mails = try client.queue("mails")
try await mails.enqueue("anna@example.com")
try await mails.enqueue("ben@example.com")
for try await mail in mails.jobs(prefetch: 4) {
    print(mail.string)
    try await mail.settle()
    if mail.string.hasPrefix("ben") { break }
}
await client.shutdown()
