import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests sessions that are closed or expire while the leader's node has no memory or disk space for commands.
@Suite struct SessionEndOnFullNodeTests {
    enum Shortage: CaseIterable {
        case logLimit
        case diskSpace
        case memory
    }

    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        var configuration = KernelConfiguration()
        configuration.sessionLease = .seconds(2)
        fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
    }

    private func openSession() throws -> UInt64 {
        let response = client.response(client.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let session)? = response else {
            throw FlotillaError(.internalError, "no session: \(String(describing: response))")
        }
        return session.id
    }

    private func end(_ session: UInt64) -> ClientResponse? {
        client.response(client.ask(.endSessions(server.uid, [session])))
    }

    private func setCapacity(_ hasCapacity: Bool, _ shortage: Shortage) {
        let node = fleet[1]
        switch shortage {
        case .logLimit: node.status.limitReached = !hasCapacity
        case .diskSpace: node.status.diskFull = !hasCapacity
        case .memory where hasCapacity: node.kernel.engine.entryMemory.vacate(1 << 40)
        case .memory: node.kernel.engine.entryMemory.occupy(1 << 40)
        }
        node.kernel.walCompleted([], status: node.status)
    }

    /// Sends three low-priority commands, which the kernel queues without appending them yet.
    private func sendLowPriorityCommands(of session: UInt64) {
        client.send { buffer in
            buffer.writeFrame(.commands) { buffer in
                let start = buffer.writerIndex
                CommandBatch.begin(target: server.uid, priority: .low, into: &buffer)
                for serial in 1...3 as ClosedRange<UInt64> {
                    let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: 1)
                    CommandBatch.append(correlation: 1_000 + serial, into: &buffer) { buffer in
                        CommandPrefix(session: place).encode(into: &buffer)
                        buffer.writeImmutableBuffer(TestClient.addition(1))
                    }
                }
                CommandBatch.setCount(3, from: start, in: &buffer)
            }
        }
    }

    @Test(arguments: Shortage.allCases)
    func `a client can close its session while the node is out of capacity`(shortage: Shortage) throws {
        let session = try openSession()
        setCapacity(false, shortage)
        #expect(end(session) == .done)
        #expect(!server.machine.sessions.contains(session))
    }

    @Test(arguments: Shortage.allCases)
    func `queued low-priority commands are appended before the session is closed`(shortage: Shortage) throws {
        let (session, other) = (try openSession(), try openSession())
        sendLowPriorityCommands(of: session)
        setCapacity(false, shortage)
        guard case .error(let error)? = end(session) else {
            Issue.record("the end is in the log, and the commands before it are not")
            return
        }
        #expect(error.code == .busy)
        #expect(end(other) == .done)
        #expect(server.machine.sessions.ids == [session])
        setCapacity(true, shortage)
        #expect(fleet.run(atMost: 1_000) { client.number(1_003) == 3 })
        #expect(end(session) == .done)
        #expect(server.machine.sessions.ids == [])
    }

    @Test(arguments: Shortage.allCases)
    func `queued low-priority commands are appended before the session expires`(shortage: Shortage) throws {
        let session = try openSession()
        sendLowPriorityCommands(of: session)
        setCapacity(false, shortage)
        fleet.run(milliseconds: 5_000)
        #expect(server.machine.sessions.contains(session))
        setCapacity(true, shortage)
        #expect(fleet.run(atMost: 1_000) { client.number(1_003) != nil || client.rejection(1_003) != nil })
        #expect(client.number(1_003) == 3, "\(String(describing: client.rejection(1_003)))")
        #expect(fleet.run(atMost: 3_000) { !server.machine.sessions.contains(session) })
    }
}
