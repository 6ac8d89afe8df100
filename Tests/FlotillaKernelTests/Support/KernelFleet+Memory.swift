import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

extension KernelFleet {
    /// Has the member on each node drop its applied entries from memory, so that it must read them from its files.
    func releaseAppliedEntries(of cluster: String) throws {
        for number in 1...nodes.count {
            let member = try #require(server(cluster, on: number))
            member.table.release(through: member.applied)
        }
    }
}
