import FlotillaWire
import NIOCore
import Testing

@Suite struct UsedTreeNamesTests {
    private let first = ClusterID(high: 1, low: 1)
    private let second = ClusterID(high: 1, low: 2)

    @Test func `a name counts as used for every cluster except its only user`() throws {
        let name = try ClusterName("etcd")
        var names = UsedTreeNames(name, usedBy: first)
        #expect(names.wasUsed(name, besides: nil) && names.wasUsed(name, besides: second))
        #expect(try !names.wasUsed(name, besides: first) && !names.wasUsed(ClusterName("other"), besides: nil))
        let changes = [first, second, second, first].map { names.merge(UsedTreeNames(name, usedBy: $0)) }
        #expect(changes == [false, true, false, false])
        #expect(names.wasUsed(name, besides: first) && names.wasUsed(name, besides: second))
    }

    @Test func `a full set stops growing, and treats every name as used`() throws {
        var names = UsedTreeNames()
        for number in 0...UsedTreeNames.limit {
            _ = names.merge(UsedTreeNames(try ClusterName("t\(number)"), usedBy: first))
        }
        var buffer = ByteBuffer()
        names.encode(into: &buffer)
        #expect(buffer.readableBytes <= UsedTreeNames.byteCountMax)
        #expect(names.wasUsed(try ClusterName("new"), besides: nil))
    }
}
