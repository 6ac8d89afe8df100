import FlotillaKit
import Foundation

/// An example of service discovery. Each process registers itself under a lease, and keeps an automatically updated
/// local copy of all registrations.
///
///     swift run Discovery 127.0.0.1:7401 web-1 10.0.0.1:8080
@main
struct Discovery {
    struct Instance: Codable {
        var address: String
    }

    static func main() async {
        let arguments = CommandLine.arguments
        guard arguments.count == 4 else { fail("usage: Discovery ENDPOINTS NAME ADDRESS", status: 2) }
        do {
            let client = try await FlotillaClient.connect(to: arguments[1])
            let tree = try await client.create("services", of: Tree.self)
            try await tree.withLease(.seconds(5)) { lease in
                try await tree.put(
                    "/web/\(arguments[2])", json: Instance(address: arguments[3]), lifetime: .lease(lease))
                try await tree.withProjection(of: "/web/*", as: Instance.self) { try await serve(with: $0) }
            }
        } catch { fail("\(error)", status: 1) }
    }

    /// Prints the known instances every second. A real server would pick an instance for each request instead.
    static func serve(with instances: TreeProjection<Instance>) async throws {
        while true {
            let known = instances.values.map { path, instance in "\(path.parts[1])=\(instance.address)" }
            FileHandle.standardOutput.write(Data("instances: \(known.sorted().joined(separator: " "))\n".utf8))
            // Sleep only to limit the rate of output. The projection is updated in the background.
            try await Task.sleep(for: .seconds(1))
        }
    }

    static func fail(_ message: String, status: Int32) -> Never {
        FileHandle.standardError.write(Data("\(message)\n".utf8))
        exit(status)
    }
}
