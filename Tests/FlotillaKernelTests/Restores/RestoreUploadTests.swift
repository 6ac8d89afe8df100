import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members that are created from the backup of another cluster.
@Suite struct RestoreUploadTests {
    private static let uid = ServerUID(high: 50, low: 50)

    private func begun(on fleet: KernelFleet, machine: String = "counter") throws -> TestClient {
        let client = fleet.client(of: fleet[1])
        let request = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: 60, low: 60), name: try ClusterName("r"), uid: Self.uid, machine: machine,
            machineConfiguration: ByteBuffer(), timeoutMilliseconds: 1_000)
        let asked = client.ask(.archive(.restoreServer(request)))
        #expect(client.response(asked) == .done)
        return client
    }

    /// Encodes entries: a no-op, and commands that add numbers.
    private func entries(from first: LogIndex, term: Term, adding numbers: [Int64]) -> ByteBuffer {
        var buffer = ByteBuffer()
        var noop = ByteBuffer()
        noop.writeLittle(UInt32(0))
        append(.noop, noop, at: first, term, to: &buffer)
        for (offset, number) in numbers.enumerated() {
            var body = ByteBuffer(bytes: [0, 0, 0, 0])
            body.writeLittle(UInt64(bitPattern: number))
            append(.command, body, at: first + offset + 1, term, to: &buffer)
        }
        return buffer
    }

    private func decide(_ server: HostedServer, _ client: TestClient) -> UInt64 {
        var member = server.creation.initial.members[0]
        member.role = .voter
        let decision = RestoreDecision(
            lastIndex: server.core.lastIndex, members: ClusterConfiguration(members: [member]))
        return client.ask(.archive(.decideRestore(Self.uid, decision, timeoutMilliseconds: 5_000)))
    }

    private func append(
        _ kind: EntryKind, _ body: ByteBuffer, at index: LogIndex, _ term: Term, to buffer: inout ByteBuffer
    ) {
        buffer.writeEntry(kind, body, at: index, term, time: 5)
    }

    private func code(_ response: ClientResponse?) -> FlotillaError.Code? {
        if case .error(let error)? = response { error.code } else { nil }
    }

    @Test func `a restored member becomes leader once it is a voter, and can then add members`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        let client = try begun(on: fleet)
        let server = try #require(fleet[1].kernel.servers[Self.uid])
        let sent = client.ask(
            .archive(
                .restoreEntries(Self.uid, entries(from: 1, term: 7, adding: [3, 4]), timeoutMilliseconds: 1_000)))
        #expect(client.response(sent) == .done)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "r") == nil && server.core.term == 7, "it has no vote yet")
        let last = decide(server, client)
        #expect(fleet.run { client.response(last) == .done } && fleet.leader(of: "r") == 1)
        #expect(server.core.term > 7)
        #expect(client.number(client.add(5, to: Self.uid)[0]) == 12)
        let again = client.ask(
            .archive(.restoreEntries(Self.uid, entries(from: 6, term: 9, adding: [1]), timeoutMilliseconds: 1_000)))
        #expect(code(client.response(again)) == .clusterExists, "it is a server as any other")
        let joins = client.ask(
            .changeMembers(
                Self.uid, .add(on: try NodeName("n2"), .promotable(target: .zero)), waits: true,
                timeoutMilliseconds: 5_000))
        #expect(fleet.run { if case .memberChanged? = client.response(joins) { true } else { false } })
        #expect(fleet.run { fleet.server("r", on: 2)?.core.configuration.voters.count == 2 })
    }

    @Test func `a member whose node was killed during the restore never becomes leader, and is deleted`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let sent = client.ask(
            .archive(.restoreEntries(Self.uid, entries(from: 1, term: 7, adding: [3]), timeoutMilliseconds: 1_000)))
        #expect(client.response(sent) == .done)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        fleet.run(milliseconds: 9_000)
        #expect(fleet[1].kernel.servers[Self.uid]?.core.role == .follower && fleet.server("r", on: 1) == nil)
        #expect(fleet.run { fleet[1].kernel.servers[Self.uid] == nil })
    }

    @Test func `invalid entries are refused, and none of them is stored`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let server = try #require(fleet[1].kernel.servers[Self.uid])
        var corrupted = entries(from: 1, term: 7, adding: [3])
        corrupted.setInteger(UInt8(0xff), at: corrupted.writerIndex - 1)
        var ended = entries(from: 1, term: 7, adding: [])
        append(.endOfLife, ByteBuffer(), at: 2, 7, to: &ended)
        var (members, changed) = (ByteBuffer(), entries(from: 1, term: 7, adding: []))
        server.creation.initial.encode(into: &members)
        append(.configuration, members, at: 2, 7, to: &changed)
        var long = ByteBuffer()
        append(.command, ByteBuffer(repeating: 0, count: (8 << 20) + 1), at: 1, 7, to: &long)
        for wrong in [
            ended, changed, long, entries(from: 1, term: Term(Limits.position / 2), adding: [3]), ByteBuffer(),
            ByteBuffer(string: "nonsense"), entries(from: 2, term: 7, adding: [3]), corrupted,
            entries(from: 1, term: Term(Limits.position + 1), adding: [3]),
        ] {
            let sent = client.ask(.archive(.restoreEntries(Self.uid, wrong, timeoutMilliseconds: 1_000)))
            #expect(code(client.response(sent)) == .invalidArgument)
            #expect(server.core.lastIndex == .zero)
        }
        // A member that was not created for a restore rejects archived entries and snapshots.
        try fleet.start("c", on: [1])
        let other = try #require(fleet.server("c", on: 1))
        let sent = client.ask(
            .archive(.restoreEntries(other.uid, entries(from: 2, term: 7, adding: [3]), timeoutMilliseconds: 1_000)))
        #expect(code(client.response(sent)) == .clusterExists)
        let part = client.ask(
            .archive(
                .restorePart(
                    other.uid, SnapshotName(index: 90, term: 3), .file(offset: 0),
                    .file(bytes: ByteBuffer(string: "x"), length: 9))))
        #expect(code(client.response(part)) == .clusterExists)
    }

    @Test func `a member receives a snapshot in chunks, and responds once the snapshot is installed`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let server = try #require(fleet[1].kernel.servers[Self.uid])
        let name = SnapshotName(index: 90, term: 3)
        func send(_ position: SnapshotPosition) -> UInt64 {
            client.ask(
                .archive(
                    .restorePart(Self.uid, name, position, .file(bytes: ByteBuffer(string: "12345"), length: 10))))
        }
        func end(_ value: StorageOutcome.Value) throws {
            let job = try #require(fleet[1].jobs.first)
            fleet[1].jobs.removeFirst()
            fleet[1].kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: job.server, result: .success(value)))
            fleet.settle()
        }
        let first = send(.file(offset: 0))
        #expect(client.response(first) == nil && fleet[1].jobs.count == 1)
        #expect(code(client.response(send(.file(offset: 0)))) == .busy)
        try end(.progress(.file(offset: 5)))
        #expect(client.response(first) == .archive(.restored(next: .file(offset: 5))))
        #expect(client.response(send(.file(offset: 0))) == .archive(.restored(next: .file(offset: 5))))
        let last = send(.file(offset: 5))
        try end(.progress(nil))
        #expect(client.response(last) == nil, "it has all, and does not go by it yet")
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: 90, term: 3, time: 1, machineVersion: 0, machine: "counter",
            configuration: server.creation.initial, configurationIndex: .zero)
        try end(.committed(Samples.snapshot(of: Self.uid, 90, term: 3), metadata, []))
        guard case .restore(_, let take)? = fleet[1].jobs.first?.work else {
            Issue.record("the machine is not made of it: \(fleet[1].jobs)")
            return
        }
        var state = ByteBuffer()
        state.writeLittle(UInt64(41))
        try take(.state(state))
        try end(.restored(0))
        #expect(client.response(last) == .archive(.restored(next: nil)))
        #expect(server.applied == 90 && server.core.commitIndex == 90)
        #expect(client.response(send(.file(offset: 5))) == .archive(.restored(next: nil)), "the response was lost")
        let older = client.ask(
            .archive(
                .restorePart(
                    Self.uid, SnapshotName(index: 50, term: 3), .file(offset: 0),
                    .file(bytes: ByteBuffer(string: "12345"), length: 5))))
        #expect(code(client.response(older)) == .invalidArgument, "its state is that of another snapshot")
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "r") == nil)
        let decided = decide(server, client)
        #expect(fleet.run { client.response(decided) == .done } && fleet.leader(of: "r") == 1)
        #expect(client.number(client.add(1, to: Self.uid)[0]) == 42)
    }

    @Test func `a snapshot that can't be stored is refused with the reason`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let name = SnapshotName(index: 90, term: 3)
        let sent = client.ask(
            .archive(
                .restorePart(
                    Self.uid, name, .file(offset: 0), .file(bytes: ByteBuffer(string: "12345"), length: 5))))
        let job = try #require(fleet[1].jobs.first)
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(
                number: job.number, server: job.server,
                result: .failure(StorageError(.corrupt, "block 7 of it is damaged"))))
        fleet.settle()
        guard case .error(let error)? = client.response(sent) else {
            Issue.record("it is never answered")
            return
        }
        #expect(error.message.contains("block 7") && fleet[1].kernel.servers[Self.uid]?.log.incoming == nil)
    }

    /// Writing the last chunk of the snapshot file is slowest, because the whole file is then synced and verified.
    @Test func `a restore continues even if writing the previous chunk took a long time`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let name = SnapshotName(index: 90, term: 3)
        fleet[1].jobs = []
        let file = client.ask(
            .archive(
                .restorePart(
                    Self.uid, name, .file(offset: 0), .file(bytes: ByteBuffer(string: "12345"), length: 5))))
        let job = try #require(fleet[1].jobs.first)
        fleet.run(milliseconds: 31_000)
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(
                number: job.number, server: job.server, result: .success(.progress(.entries(after: .zero)))))
        // Simulate the network delay of the response and the next chunk.
        fleet.run(milliseconds: 200)
        #expect(client.response(file) == .archive(.restored(next: .entries(after: .zero))))
        fleet[1].jobs = []
        let entries = client.ask(
            .archive(
                .restorePart(
                    Self.uid, name, .entries(after: .zero), .entries(ByteBuffer(string: "67890"), more: false))))
        #expect(client.response(entries) == nil, "the chunk is being written")
        guard case .writeChunk(let order)? = fleet[1].jobs.first?.work else {
            Issue.record("the chunk is not written: \(fleet[1].jobs)")
            return
        }
        #expect(order.position == .entries(after: .zero))
    }

    @Test func `a restoring client gets an error if another client sends a newer snapshot`() throws {
        let fleet = try KernelFleet(1)
        let clients = [try begun(on: fleet), fleet.client(of: fleet[1])]
        fleet[1].jobs = []
        let asked = zip(clients, [90, 95] as [LogIndex]).map { client, index in
            client.ask(
                .archive(
                    .restorePart(
                        Self.uid, SnapshotName(index: index, term: 3), .file(offset: 0),
                        .file(bytes: ByteBuffer(string: "12345"), length: 10))))
        }
        #expect(code(clients[0].response(asked[0])) == .busy)
        #expect(clients[1].response(asked[1]) == nil, "its chunk is being written")
        let jobs = fleet[1].jobs
        #expect(jobs.count == 2)
        for job in jobs {
            fleet[1].kernel.engine.jobEnded(
                StorageOutcome(
                    number: job.number, server: job.server, result: .success(.progress(.file(offset: 5)))))
        }
        fleet.settle()
        #expect(clients[1].response(asked[1]) == .archive(.restored(next: .file(offset: 5))))
    }

    /// A snapshot that completed afterwards would replace a leader's log.
    @Test func `a member rejects restored entries and the decision while it is receiving a snapshot`() throws {
        let fleet = try KernelFleet(1)
        let client = try begun(on: fleet)
        let server = try #require(fleet[1].kernel.servers[Self.uid])
        let other = fleet.client(of: fleet[1])
        other.ask(
            .archive(
                .restorePart(
                    Self.uid, SnapshotName(index: 90, term: 3), .file(offset: 0),
                    .file(bytes: ByteBuffer(string: "12345"), length: 5))))
        let sent = client.ask(
            .archive(.restoreEntries(Self.uid, entries(from: 1, term: 3, adding: []), timeoutMilliseconds: 1_000)))
        #expect(code(client.response(sent)) == .busy && code(client.response(decide(server, client))) == .busy)
        #expect(server.core.lastIndex == .zero && !server.core.configuration.isVoter(Self.uid))
    }

    @Test(arguments: [true, false])
    func `a restore that must spare other clusters is deleted before it uses the reserve`(isLimited: Bool) throws {
        let fleet = try KernelFleet(1)
        let client = fleet.client(of: fleet[1])
        var request = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: 60, low: 60), name: try ClusterName("r"), uid: Self.uid, machine: "counter",
            machineConfiguration: ByteBuffer(), timeoutMilliseconds: 1_000)
        request.mayUseReserve = !isLimited
        #expect(client.response(client.ask(.archive(.restoreServer(request)))) == .done)
        // The node sets a quarter of this disk aside, so 100 MiB remain.
        fleet[1].kernel.engine.measured(SystemReading(disk: (400 << 20, 200 << 20)))
        let chunk = SnapshotPart.Content.file(bytes: ByteBuffer(repeating: 0, count: 100), length: 150 << 20)
        let sent = client.ask(
            .archive(.restorePart(Self.uid, SnapshotName(index: 5, term: 1), .file(offset: 0), chunk)))
        #expect(
            client.response(sent)?.failure?.message == (isLimited ? "node n1 lacks at least 57 MiB of disk space" : nil)
        )
        #expect(fleet[1].kernel.engine.hasAnything(of: request.cluster) == !isLimited)
    }
}
