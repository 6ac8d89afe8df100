import FlotillaEmbedded
import FlotillaMachines
import FlotillaNode
import FlotillaWire
import TestSupport
import Testing

/// Tests how several instances of an application form one store, and keep that store across failures.
@Suite(.serialized, .timeLimit(.minutes(3)), .realTime) struct StoreServiceTests {
    @Test func `three nodes form one store, and keep its data after all of them restart`() async throws {
        try await Fleet.run(3) { fleet in
            for round in 1...2 {
                try fleet.start(0, 1, 2)
                for number in 0..<3 { try await fleet[number].waitForLeader() }
                #expect(try await fleet[2].get("round") == (round == 1 ? nil : "1"))
                try await fleet[0].put("round", "\(round)")
                for number in 0..<3 { #expect(try await fleet[number].get("round") == "\(round)") }
                #expect(try await fleet[1].voters().count == 3)
                try await fleet.stop(0, 1, 2)
            }
        }
    }

    @Test func `a single node creates its own store`() async throws {
        try await Fleet.run(1) { fleet in
            try fleet.start(0)
            try await fleet[0].waitForLeader()
            try await fleet[0].put("a", "1")
            #expect(try await fleet[0].get("a") == "1")
        }
    }

    @Test func `no store is created until every listed node has responded`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1)
            try await eventually("the log names who is missing") {
                fleet.log.contain("waiting for store settings", fleet.addresses[2])
            }
            for number in 0..<2 { #expect(try await fleet[number].isEmpty()) }
            try fleet.start(2)
            for number in 0..<3 { try await fleet[number].waitForLeader() }
            try await fleet[1].put("a", "1")
            #expect(try await fleet[2].get("a") == "1")
        }
    }

    @Test func `a node that has lost its data directory rejoins the store and catches up`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            for number in 0..<3 { try await fleet[number].waitForLeader() }
            try await fleet[0].put("a", "1")
            // Lose the data of node 0, which may have created the store, and then of node 2.
            for lost in [0, 2] {
                try await fleet.stop(lost)
                try fleet.loseDisk(of: lost)
                try fleet.start(lost)
                try await fleet[lost].waitForLeader()
                try await eventually("machine \(lost) votes") {
                    guard let voters = try? await fleet[1].voters(), voters.count == 3 else { return false }
                    return try await !fleet[lost].isEmpty()
                }
                #expect(try await fleet[lost].get("a") == "1")
            }
        }
    }

    /// The two nodes form a majority of the listed nodes, and neither has any data of the store.
    @Test func `two nodes that have lost their data directories do not create a second store`() async throws {
        try await Fleet.run(3) { fleet in
            try fleet.start(0, 1, 2)
            for number in 0..<3 { try await fleet[number].waitForLeader() }
            try await fleet.stop(0, 1, 2)
            for lost in 0..<2 { try fleet.loseDisk(of: lost) }
            // Forget the first start, during which the nodes may also have waited for node 2.
            fleet.log.removeAll()
            try fleet.start(0, 1)
            try await eventually("the log names who may have it") {
                fleet.log.contain("waiting for store settings", fleet.addresses[2])
            }
            try fleet.start(2)
            try await eventually("the log names who has it") { fleet.log.contain("\(fleet.addresses[2]) has it") }
            for number in 0..<2 { #expect(try await fleet[number].isEmpty()) }
            #expect(try await !fleet[2].isEmpty(), "nothing is discarded")
        }
    }

    @Test func `the initializer rejects invalid addresses and store names`() {
        func service(_ address: String, _ addresses: [String], id: String? = "settings") throws -> StoreService {
            try StoreService(at: address, among: addresses, in: "nowhere", id: id)
        }
        #expect(throws: FlotillaError.self) { try service("a:1", ["b:1", "c:1"]) }
        #expect(throws: FlotillaError.self) { try service("a:1", ["a:1", "a:1"]) }
        #expect(throws: FlotillaError.self) { try service("a:0", ["a:0"]) }
        #expect(throws: NameError.self) { try service("a", ["a"]) }
        #expect(throws: NameError.self) { try service("a:1", ["a:1"], id: "a/b") }
        #expect(throws: Never.self) { try service("a:1", ["a:1", "b:1"]) }
    }

    @Test func `a store rejects commands and restarts that specify a different state machine`() async throws {
        try await Fleet.run(1) { fleet in
            func service(_ machine: String) throws -> StoreService {
                try StoreService(
                    at: fleet.addresses[0], among: fleet.addresses, in: "\(fleet.directory)/own", machine: machine)
            }
            let counter = try service("counter")
            let running = Task { try await counter.run() }
            try await counter.waitForLeader()
            await #expect { try await counter.put("greeting", "hello") } throws: {
                ($0 as? FlotillaError)?.code == .invalidArgument
            }
            #expect(try await counter.cluster(of: Counter.self).value() == 0)
            running.cancel()
            try await running.value
            let wrong = try service("kv")
            let refused = Task { try await wrong.run() }
            let first = await #expect(throws: FlotillaError.self) { try await refused.value }
            let second = await #expect(throws: FlotillaError.self) { try await wrong.waitForLeader() }
            #expect(first?.message.contains("has the state machine counter, and not kv") == true && second == first)
        }
    }

    @Test func `a node whose address is in use fails with an error that names the address`() async throws {
        try await Fleet.run(1) { fleet in
            try fleet.start(0)
            _ = try await fleet[0].node.address()
            let second = try StoreService(
                at: fleet.addresses[0], among: fleet.addresses, in: "\(fleet.directory)/second")
            await #expect {
                try await second.run()
            } throws: {
                "\($0)".contains("can't listen on \(fleet.addresses[0])")
            }
            await #expect(throws: (any Error).self) { try await second.waitForLeader() }
        }
    }

    @Test func `a directory with a tilde and an address with a comma are rejected`() {
        #expect(throws: FlotillaError.self) { try StoreService(in: "~/data") }
        #expect(throws: FlotillaError.self) { try StoreService(at: "a:1", among: ["a:1", "b:1,c:1"], in: "data") }
    }
}
