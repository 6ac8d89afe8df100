import Flotilla
import Foundation

/// The keys of a lock or an election, as etcd's Go client writes them: `NAME/LEASE`, with the lease in hex. The oldest key wins.
struct ClaimQueue: Sendable {
    let range: Tree.KeyRange

    init(name: Data) { range = Tree.KeyRange(prefix: [UInt8](name) + "/".utf8) }

    func key(of lease: Int64) -> Tree.Key { Tree.Key(range.start.bytes + String(lease, radix: 16).utf8) }

    /// Returns a query for the oldest key, which belongs to the current lock holder or election leader.
    ///
    /// - Parameter revision: The revision to read, or 0 for the current revision.
    func first(at revision: Int64) -> Tree.Query {
        var read = Tree.Read(range, at: revision, limit: 1)
        read.order = Tree.Order(by: .createRevision)
        return .perform(.read(read))
    }

    /// Reads the newest key that was created before a revision.
    func last(before revision: Int64) -> Tree.Operation {
        var read = Tree.Read(range, .keys, limit: 1)
        read.order = Tree.Order(by: .createRevision, isDescending: true)
        read.createRevisions = 0...revision - 1
        return .read(read)
    }
}
