import FlotillaEmbeddedKit
import Hummingbird

// The arguments are the HTTP port, the address of the embedded node, and the addresses of all nodes.
let arguments = CommandLine.arguments
let store = try StoreService(at: arguments[2], among: Array(arguments[3...]), in: "data-\(arguments[1])")
let kv = store.keyValue
let router = Router()
router.get("greeting") { _, _ in try await kv.get("greeting")?.string }
router.put("greeting") { request, _ in
    try await kv.put("greeting", request.body.collect(upTo: 1024))
    return HTTPResponse.Status.noContent
}
var app = Application(
    router: router, configuration: ApplicationConfiguration(address: .hostname(port: Int(arguments[1]) ?? 8080)))
app.addServices(store)
app.beforeServerStarts { try await store.waitUntilReady() }
try await app.runService()
