import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct FinalFlushTests: LogScenario {
    let store = makeStore()

    init() {
        server.append(5)
        closeWALFile(1)
    }

    @Test func `a quarantined member is recorded as lost, and its WAL files released, after its final flush`() throws {
        #expect(quarantine())
        #expect(host.records.drain() == [])
        try finish("flush 1...5")
        #expect(host.records.drain() == ["server lost", "released before 2"])
    }

    @Test func `a quarantined member without unflushed entries needs no final flush`() throws {
        try writeSegment()
        #expect(!quarantine())
    }

    @Test func `the final flush of a quarantined member cancels its incoming snapshot`() throws {
        receiveOffer(20)
        try settle()
        server.append(1)
        #expect(quarantine())
        #expect(jobs == ["abandon", "flush 6...6"])
    }

    @Test func `a quarantined member's final flush is retried with new segment numbers after a full disk`() throws {
        #expect(quarantine())
        try fail("flush 1...5", with: .diskFull)
        retryJobs(after: 1)
        #expect(host.records.drain() == [])
        for case .flush(let order) in host.jobs.map(\.work) { #expect(order.number > ServerLog.segmentNumbersPerJob) }
        try finish("flush 1...5")
        #expect(host.records.drain() == ["server lost", "released before 2"])
    }

    @Test(arguments: [false, true])
    func `the final flush of a deleted member is not retried`(isDeletedDuringFlush: Bool) throws {
        #expect(quarantine())
        if isDeletedDuringFlush { host.quarantined = [] }
        try fail("flush 1...5", with: .diskFull)
        host.quarantined = []
        retryJobs(after: 1)
        store.releaseLogFiles()
        #expect(jobs == [])
        #expect(host.records.drain() == ["released before 2"])
    }

    @Test func `a write error in a quarantined member's final flush terminates the node and keeps the WAL`() throws {
        #expect(quarantine())
        try fail("flush 1...5", with: .writeFailed)
        #expect(host.fatalErrors == [.writeFailed])
        #expect(host.records.drain() == [])
    }
}
