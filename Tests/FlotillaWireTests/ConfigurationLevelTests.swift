import FlotillaWire
import NIOCore
import Testing

/// The format level and the move in a configuration.
struct ConfigurationLevelTests {
    private func whole(_ configuration: ClusterConfiguration) -> ByteBuffer {
        var buffer = ByteBuffer()
        configuration.encodeWhole(into: &buffer)
        return buffer
    }

    @Test func `at the original level an entry has the bytes that earlier releases write`() {
        var members = ByteBuffer()
        Sample.mixedConfiguration.encode(into: &members)
        #expect(whole(Sample.mixedConfiguration) == members)
    }

    @Test func `level and move are read back, and the two of a move count as one`() throws {
        var reader = WireReader(whole(Sample.movingConfiguration))
        let read = try ClusterConfiguration(whole: &reader)
        #expect(read == Sample.movingConfiguration && read.members.count == 3 && read.size == 2)
    }

    @Test(arguments: [(1, 1), (1, 9), (9, 1)] as [(UInt64, UInt64)])
    func `a move that does not name two members is refused`(old: UInt64, new: UInt64) {
        var configuration = Sample.movingConfiguration
        configuration.move = .init(old: Sample.uid(old), new: Sample.uid(new))
        var reader = WireReader(whole(configuration))
        #expect(throws: WireError.self) { try ClusterConfiguration(whole: &reader) }
    }
}
