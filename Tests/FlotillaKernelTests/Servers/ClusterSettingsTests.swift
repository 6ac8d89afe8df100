import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests settings that apply only to the clusters with a given name or name prefix.
@Suite struct ClusterSettingsTests {
    private func configuration() -> KernelConfiguration {
        var configuration = KernelConfiguration()
        for (pattern, tail) in [("*", 1), ("jobs*", 2), ("jobs-of*", 3), ("jobs-of-n1", 4)] {
            configuration.clusters[pattern] = ClusterSettings()
            configuration.clusters[pattern]?.logTail = tail
        }
        return configuration
    }

    @Test func `an exact cluster name takes precedence, followed by the longest matching prefix`() throws {
        let storagePolicies = StoragePolicies(configuration())
        for (name, tail) in [("kv", 1), ("jobs", 2), ("jobs-of-n2", 3), ("jobs-of-n1", 4), ("jobs-of-n12", 3)] {
            #expect(storagePolicies.policy(for: try ClusterName(name)).logTail == tail, "\(name)")
        }
        let plain = StoragePolicies(KernelConfiguration()).policy(for: try ClusterName("kv"))
        #expect(plain.logTail == KernelConfiguration().logTail && plain.segmentLimits == nil)
    }

    @Test(arguments: [false, true])
    func `segments have the size that is set for their cluster`(isStopped: Bool) throws {
        var configuration = KernelConfiguration()
        configuration.clusters["small"] = ClusterSettings()
        configuration.clusters["small"]?.segmentMaxEntries = 3
        let fleet = try KernelFleet(1, configuration: configuration)
        fleet.run(milliseconds: 50)
        for (name, entries) in [("small", 3), ("other", nil)] as [(String, Int?)] {
            try fleet.start(name, on: [1])
            #expect(try fleet.add(1, at: 1, of: name) == 1)
            let uid = try #require(fleet.server(name, on: 1)).uid
            if isStopped { #expect(fleet[1].kernel.stopServer(of: try ClusterName(name)) == nil) }
            let server = try #require(fleet[1].kernel.servers[runningOrStopped: uid])
            fleet[1].jobs = []
            fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
            fleet.settle()
            #expect(fleet[1].jobs.map(\.limits?.maxEntries) == [entries])
        }
    }
}
