import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

/// The results of doing something to many clusters. A failure does not hold up the others.
struct EachCluster<Value: Sendable> {
    private(set) var done: [Value] = []
    private var failures: [String] = []

    /// - Parameter body: returns `nil` for a cluster that needs nothing.
    init(_ names: [ClusterName], _ body: @escaping @Sendable (ClusterName) async throws -> Value?) async throws {
        let names = Set(names).sorted()
        let results = try await inParallel(names) { name -> Result<Value?, ControlFailure> in
            do { return .success(try await body(name)) } catch { return .failure(ControlFailure(error)) }
        }
        for (name, result) in zip(names, results) {
            switch result {
            case .success(let value): if let value { done.append(value) }
            case .failure(let failure): failures.append("\(name): \(failure)")
            }
        }
    }

    /// Throws if a cluster has failed, or may have been missed.
    func check(_ verb: String, silent: [SilentNode] = []) throws {
        guard failures.isEmpty else {
            let summary = "\(done.count.counted("cluster")) \(verb), \(failures.count) not"
            throw ControlFailure(ControlFailure.unknown, "\(summary): \(failures.joined(separator: "; "))")
        }
        guard silent.isEmpty else {
            let nodes = silent.map(\.description).joined(separator: "; ")
            throw ControlFailure(
                ControlFailure.incomplete, "clusters hosted only on these unreachable nodes were not \(verb): \(nodes)")
        }
    }
}
