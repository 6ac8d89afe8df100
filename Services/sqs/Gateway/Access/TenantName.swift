import Crypto
import Flotilla

/// The name of a tenant, which determines its account number and the names of its clusters.
struct TenantName: Hashable, Sendable {
    /// The tenant of keys that name none. Its clusters have the names of its queues.
    static let `default` = TenantName(prefix: "", account: "123456789012")

    private let prefix: String
    /// The 12 digits in the tenant's queue URLs and ARNs.
    let account: String

    private init(prefix: String, account: String) { (self.prefix, self.account) = (prefix, account) }

    init?(_ name: String) {
        guard name.isIdentifier(ofAtMost: 64) else { return nil }
        let hash = SHA256.hash(data: Array(name.utf8)).prefix(7).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        self.init(prefix: name + ":", account: String(100_000_000_000 + hash % 900_000_000_000))
    }

    func cluster(of queue: QueueName) throws -> ClusterName { try ClusterName(prefix + queue.text) }

    /// Returns the queue's name if the cluster belongs to this tenant.
    func queue(of cluster: ClusterName) -> QueueName? {
        let name = cluster.description.utf8
        return name.starts(with: prefix.utf8) ? QueueName(String(bytes: name.dropFirst(prefix.utf8.count))) : nil
    }
}
