import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct LogHoldTests: LogScenario {
    let store = makeStore()

    private func hold(from index: LogIndex, for client: UInt64 = 1, isConnected: Bool = true) {
        store.holdLog(of: server, from: index, for: client) { _ in isConnected }
    }

    @Test func `the log is retained for its slowest reader until that reader has been idle for two minutes`() throws {
        hold(from: 3)
        hold(from: 6, for: 2)
        try takeSnapshot(appending: 10)
        #expect(server.base == 2)
        hold(from: 8)
        advance(seconds: 119)
        store.checkLogHolds()
        #expect(server.base == 5)
        advance(seconds: 1)
        store.checkLogHolds()
        #expect(server.base == 8 && log.table.firstIndex == 9)
    }

    @Test func `a renewal keeps a reader's position for two more minutes, and creates no position`() throws {
        hold(from: 3)
        hold(from: 6, for: 2)
        try takeSnapshot(appending: 10)
        advance(seconds: 100)
        for client: UInt64 in [2, 3] { store.renewLogHold(of: server, for: client) }
        advance(seconds: 119)
        store.checkLogHolds()
        #expect(server.base == 5)
        advance(seconds: 1)
        store.checkLogHolds()
        #expect(server.base == 8)
    }

    @Test func `no log is retained for a reader whose next entry is already compacted`() throws {
        try takeSnapshot(appending: 10)
        hold(from: 3)
        try takeSnapshot(appending: 10)
        #expect(server.base == 18)
    }

    @Test func `a client that reconnects replaces the read position of its previous connection`() throws {
        hold(from: 3)
        hold(from: 3, for: 2, isConnected: false)
        hold(from: 6, for: 2)
        try takeSnapshot(appending: 10)
        #expect(server.base == 5)
    }

    @Test func `the log is retained for only the eight most recent readers`() throws {
        for client: UInt64 in 1...9 { hold(from: LogIndex(client), for: client) }
        try takeSnapshot(appending: 10)
        #expect(server.base == 1)
    }

    @Test func `the slowest readers are dropped when the log retained for them far exceeds the live data`() throws {
        try takeSnapshot(appending: 10)
        receiveRequest(for: 10)
        hold(from: 11)
        hold(from: 61, for: 2)
        try takeSnapshot(appending: 60)
        try settle()
        server.liveData.bytes = 1_000
        store.checkLogHolds()
        #expect(host.events.drain() == [])
        server.liveData.bytes = 0
        store.checkLogHolds()
        #expect(host.events.drain() == ["dropped readers from 11, members: 1"])
        #expect(server.base == 60)
    }

    @Test func `a reader that is nearly up to date does not reduce the entries kept for lagging followers`() throws {
        hold(from: 10)
        try takeSnapshot(appending: 10)
        #expect(server.base == 8)
    }

    @Test func `only the member that retains the most log drops its readers, if that frees enough`() throws {
        host.addServer()
        for count in [30, 40] {
            host.servers.reverse()
            hold(from: 1)
            try takeSnapshot(appending: count)
        }
        store.checkLogHolds()
        #expect(host.servers.map(\.base) == [38, 0])
    }

    @Test func `no log is retained for a reader at index zero`() throws {
        hold(from: 0)
        try takeSnapshot(appending: 10)
        #expect(server.base == 8)
    }
}
