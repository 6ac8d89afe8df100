import EtcdMessages
import Flotilla
import NIOCore
import SwiftProtobuf
import Testing

@testable import FlotillaEtcd

struct StatusTests {
    private let start = NIODeadline.uptimeNanoseconds(1)

    @Test func `a restored store's member list omits the gateways of the source store`() {
        let clusters: KeyValuePairs<String, UInt64> = ["old source": 0, "source": 1, "other": 2, "old other": 0]
        let announced: [AnnouncedGateway] = clusters.enumerated().map { number, entry in
            (SessionID(UInt64(number + 1)), .with { ($0.name, $0.clusterID) = entry })
        }
        let list = MemberList(
            .announced, own: .with { ($0.name, $0.clusterID) = ("own", 2) }, inherited: [announced[0].session])
        #expect(list.gateways(announced: announced).map(\.name) == ["old other", "other", "own"])
    }

    @Test func `a successful leader probe is valid for one second, and a failed probe until the next success`() {
        var record = LeaderRecord()
        record.note(hasAnswered: true, at: start)
        #expect([0, 1].map { record.hasLeader(at: start + .seconds($0)) } == [true, nil])
        for second: Int64 in 1...3 {
            record.note(hasAnswered: false, at: start + .seconds(second))
            #expect(record.isLongSilent(at: start + .seconds(second)) == (second == 3))
        }
        #expect(record.hasLeader(at: start + .seconds(9)) == false)
    }

    @Test func `a write that a node rejects for lack of space raises NOSPACE for ten seconds`() {
        let alarm = SpaceAlarm()
        alarm.noteRefusalOfNodes(at: start)
        #expect([9, 10].map { alarm.isOn(treeIsFull: false, at: start + .seconds($0)) } == [true, false])
        alarm.disarm()
        #expect([true, false].map { alarm.isOn(treeIsFull: $0, at: start) } == [true, false])
    }

    @Test func `a call cancelled after a long wait counts as deadlineExceeded, unless it is a lock wait`() throws {
        func code(_ name: String, _ timeout: String?, after milliseconds: Int64) throws -> EtcdError.Code {
            try CallHead(
                .at(grpcPath: name), timeout: timeout, needsLeader: false, authority: "",
                at: .now() - .milliseconds(milliseconds)
            )
            .counted(.canceled).code
        }
        #expect(try code("/etcdserverpb.KV/Put", "100m", after: 90) == .deadlineExceeded)
        #expect(try code("/etcdserverpb.KV/Put", nil, after: 1_000) == .deadlineExceeded)
        #expect(try code("/etcdserverpb.KV/Put", "99999999H", after: -60_000) == .canceled)
        #expect(try code("/v3lockpb.Lock/Lock", "1S", after: 1_000) == .canceled)
    }
}
