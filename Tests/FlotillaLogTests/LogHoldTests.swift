import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct LogHoldTests: LogScenario {
    let store = makeStore()

    private func hold(from index: LogIndex, for client: UInt64 = 1, isConnected: Bool = true) {
        store.holdLog(of: server, from: index, for: client) { _ in isConnected }
    }

    @Test func `the log follows its slowest reader until that reader has been silent for two minutes`() throws {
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

    @Test func `a reader of compacted entries holds nothing`() throws {
        try takeSnapshot(appending: 10)
        hold(from: 3)
        try takeSnapshot(appending: 10)
        #expect(server.base == 18)
    }

    @Test func `a client that reconnects takes over its previous hold`() throws {
        hold(from: 3)
        hold(from: 3, for: 2, isConnected: false)
        hold(from: 6, for: 2)
        try takeSnapshot(appending: 10)
        #expect(server.base == 5)
    }

    @Test func `only the eight most recent readers hold the log`() throws {
        for client: UInt64 in 1...9 { hold(from: LogIndex(client), for: client) }
        try takeSnapshot(appending: 10)
        #expect(server.base == 1)
    }

    @Test func `the slowest readers are dropped when they hold much more than the live data`() throws {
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

    @Test func `a reader within the tail does not shorten the tail`() throws {
        hold(from: 10)
        try takeSnapshot(appending: 10)
        #expect(server.base == 8)
    }

    @Test func `only the server that holds the most drops its readers if that is enough`() throws {
        host.addServer()
        for count in [30, 40] {
            host.servers.reverse()
            hold(from: 1)
            try takeSnapshot(appending: count)
        }
        store.checkLogHolds()
        #expect(host.servers.map(\.base) == [38, 0])
    }

    @Test func `a reader of index zero holds nothing`() throws {
        hold(from: 0)
        try takeSnapshot(appending: 10)
        #expect(server.base == 8)
    }
}
