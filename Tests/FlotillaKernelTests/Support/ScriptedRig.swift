import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// A fixture with a running cluster of the `Scripted` state machine, and clients of its nodes.
final class ScriptedRig {
    let recorder = Scripted.Recorder()
    let fleet: KernelFleet
    let count: Int
    private(set) var clients: [Int: TestClient] = [:]

    init(_ count: Int = 3, _ change: (inout KernelConfiguration) -> Void = { _ in }) throws {
        self.count = count
        var configuration = KernelConfiguration()
        configuration.sessionLease = .seconds(10)
        change(&configuration)
        fleet = try KernelFleet(count, machines: .scripted(recorder), configuration: configuration)
        try fleet.start("c", machine: "scripted", on: Array(1...count))
    }

    var leader: Int { get throws { try #require(fleet.leader(of: "c")) } }

    func client(_ number: Int) -> TestClient {
        if let client = clients[number] { return client }
        let client = fleet.client(of: fleet[number])
        clients[number] = client
        return client
    }

    func uid(_ number: Int) throws -> ServerUID { try #require(fleet.server("c", on: number)).uid }

    /// Sends a command to the leader.
    ///
    /// - Returns: the reply; `nil` if none comes within two seconds.
    @discardableResult
    func run(_ command: String, _ place: CommandPrefix.Session? = nil) throws -> String? {
        var bytes = ByteBuffer()
        Text(command).encode(into: &bytes)
        let client = client(try leader)
        let number = client.submit([bytes], prefix: CommandPrefix(session: place), to: try uid(leader))[0]
        _ = fleet.run(atMost: 2_000) { client.results[number] != nil || client.rejections[number] != nil }
        return client.results[number].flatMap { try? Text(wholePiece: $0.reply).text }
    }

    /// Opens a session through the member on the node `number`, and returns the session's ID.
    func session(at number: Int, home: String? = nil) throws -> UInt64 {
        let client = client(number)
        let home = try home.map { try NodeName($0) }
        let response = client.response(
            client.ask(.openSession(try uid(number), home: home, timeoutMilliseconds: 5_000)))
        guard case .sessionOpened(let opened)? = response else {
            throw FlotillaError(.internalError, "no session: \(String(describing: response))")
        }
        return opened.id
    }

    /// Returns the events and `say` commands that the state machine on the node `number` has recorded.
    func told(_ number: Int) throws -> [String] {
        let server = try #require(fleet.server("c", on: number))
        var answer = ByteBuffer()
        let context = QueryContext(index: server.applied, term: 1, machineVersion: 0)
        _ = try server.machine.answer(ByteBuffer(), at: context, into: &answer)
        return try Text(wholePiece: answer).text.split(separator: "; ").map(String.init)
    }

    /// Waits until the state machines of all members have recorded exactly `texts`, and returns `false` after a
    /// timeout.
    func allAreTold(_ texts: [String]) throws -> Bool {
        // If the query of a member fails, treat the member as not having the events yet.
        fleet.run { (1...count).allSatisfy { (try? told($0)) == texts } }
    }

    /// Restarts the leader's node, so that another member leads.
    ///
    /// - Returns: the number of the new leader's node.
    func moveLeader() throws -> Int {
        let old = try leader
        fleet.kill(fleet[old])
        #expect(fleet.run { fleet.leader(of: "c").map { $0 != old } ?? false })
        try fleet.restart(fleet[old])
        clients[old] = nil
        _ = fleet.run { fleet.leader(of: "c").flatMap { fleet.server("c", on: $0) }?.core.readyToServe ?? false }
        return try leader
    }
}
