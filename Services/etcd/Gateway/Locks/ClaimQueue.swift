import Flotilla
import Foundation

/// The keys of the clients that hold or wait for one lock or election. As in etcd's Go client, each key has the form
/// `NAME/LEASE`, with the lease ID in hexadecimal. The client with the oldest key holds the lock or is the election's
/// leader.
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
