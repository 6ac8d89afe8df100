import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

/// Runs an operation on many clusters in parallel, and collects the results. A failure in one cluster does not stop the
/// other operations.
struct EachCluster<Value: Sendable> {
    private(set) var done: [Value] = []
    private var failures: [String] = []

    /// Runs `body` once for each distinct name.
    ///
    /// - Parameter body: the operation, which returns `nil` if the cluster needs no action.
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

    /// Throws if the operation failed for any cluster, or if the unreachable nodes in `silent` may host clusters that
    /// were missed. `verb` is the past participle for the message, such as "resized".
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
