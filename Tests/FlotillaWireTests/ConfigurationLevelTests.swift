import FlotillaWire
import NIOCore
import Testing

/// Tests the encoding of the format level and of a member move in a cluster configuration.
struct ConfigurationLevelTests {
    private func whole(_ configuration: ClusterConfiguration) -> ByteBuffer {
        var buffer = ByteBuffer()
        configuration.encodeWhole(into: &buffer)
        return buffer
    }

    @Test func `at format level 0, a configuration has the same encoding as in earlier releases`() {
        var members = ByteBuffer()
        Sample.mixedConfiguration.encode(into: &members)
        #expect(whole(Sample.mixedConfiguration) == members)
    }

    @Test func `the format level and a move round-trip, and a move's two members count as one`() throws {
        var reader = WireReader(whole(Sample.movingConfiguration))
        let read = try ClusterConfiguration(whole: &reader)
        #expect(read == Sample.movingConfiguration && read.members.count == 3 && read.size == 2)
    }

    @Test(arguments: [(1, 1), (1, 9), (9, 1)] as [(UInt64, UInt64)])
    func `a move that does not name two different members is rejected`(old: UInt64, new: UInt64) {
        var configuration = Sample.movingConfiguration
        configuration.move = .init(old: Sample.uid(old), new: Sample.uid(new))
        var reader = WireReader(whole(configuration))
        #expect(throws: WireError.self) { try ClusterConfiguration(whole: &reader) }
    }
}
