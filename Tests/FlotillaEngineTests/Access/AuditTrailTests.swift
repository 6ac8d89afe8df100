import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite struct AuditTrailTests {
    @Test func `requests beyond the limit and requests without a response are logged with an unknown outcome`() {
        var trail = AuditTrail()
        let start = Instant(nanoseconds: 0)
        let record = AuditRecord(
            caller: Caller(speaker: .anybody, address: nil), type: .startCluster, cluster: nil, action: "create")
        let dropped = (0...4_096 as ClosedRange<UInt64>).compactMap {
            trail.begin(AuditTrail.Request(link: .none, correlation: $0), record, at: start)
        }
        #expect(dropped.map(\.outcome) == [.unknown])
        let expired = [89, 90, 91].map {
            trail.removeExpired(at: start + .seconds($0)).count { $0.outcome == .unknown }
        }
        #expect(expired == [0, 4_096, 0])
    }
}
