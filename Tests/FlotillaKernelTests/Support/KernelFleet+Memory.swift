import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

extension KernelFleet {
    /// Releases the applied entries of every member of `cluster` from memory, so that the members must read them from
    /// segments.
    func releaseAppliedEntries(of cluster: String) throws {
        for number in 1...nodes.count {
            let member = try #require(server(cluster, on: number))
            member.table.release(through: member.applied)
        }
    }
}
