import Flotilla
import FlotillaCoding
import FlotillaTestNode
import Foundation
import TestSupport
import Testing

@testable import NextShop

/// Tests the shop example as three processes, through its HTTP API.
@Suite(.serialized, .withoutCertificates("its nodes take no certificates"), .realProcesses, .requires("curl"))
struct ShopTests {
    private let ports: [UInt16]

    init() throws { ports = try FreePorts.find(3) }

    @Test func `no order is lost while processes are killed and upgraded`() async throws {
        try await StoreHosts.with(3, running: "ShopServer", flags: { ["--port", "\(ports[$0])"] }) { hosts in
            for host in 0..<3 { try await serves(host) }
            try await refusesWhatIsWrong()
            #expect(try await ask(0, "POST", "shops/ann/stock/pear?count=100") == (200, "100\n"))
            var orders = 0
            func order(at host: Int) async throws {
                orders += 1
                #expect(try await ask(host, "POST", "shops/ann/orders/pear") == (200, "\(orders)\n"))
            }
            for host in 0..<3 { try await order(at: host) }

            // Kill the dispatcher. Another dispatcher must be elected after the lease expires, and the two remaining
            // processes must be able to create a new tenant.
            let first = try await dispatcher(of: hosts, askedAt: 0)
            let other = (first + 1) % 3
            try await hosts.end(first, by: SIGKILL)
            let killed = ContinuousClock.now
            try await order(at: other)
            _ = try await dispatcher(of: hosts, askedAt: other, except: first)
            #expect(killed.duration(to: .now) < .seconds(15))
            #expect(try await ask(other, "POST", "shops/ben/stock/fig?count=1") == (200, "1\n"))
            try await hasShipped(orders, at: other)

            // Kill all processes immediately after an order.
            try await order(at: other)
            try await hosts.killAndRestartAll()
            for host in 0..<3 { try await serves(host) }
            try await hasShipped(orders, at: first)

            // Upgrade to `NextShop`, which must read the snapshots and logs that the current version has written.
            let shop = try hosts.client.cluster("shop-ann", of: Shop.self)
            for member in try await shop.members().configuration.members {
                try await shop.takeSnapshot(on: member.id.node)
            }
            for host in 0..<3 {
                try await order(at: host)
                let refusal = await #expect(throws: FlotillaError.self) {
                    try await shop.process(.takeBack(item: "pear"))
                }
                #expect(refusal?.fate == .notApplied)
                #expect(try await hosts.end(host, by: SIGTERM) == 0, "\(hosts.processes[host]?.printed ?? "")")
                try hosts.start(host, running: "NextShop")
                try await serves(host)
                try await hosts.waitForMembers(of: shop)
            }
            try await hasShipped(orders, at: 0)
            let stock = try await eventually("the new command") {
                try await shop.process(.takeBack(item: "pear")).reply
            }
            #expect(stock == 100 - orders + 1)
            #expect(try await state(of: "ann", at: 1).returned == 1)
            #expect(try await state(of: "ben", at: first).stock == ["fig": 1])
        }
    }

    private func refusesWhatIsWrong() async throws {
        #expect(try await ask(1, "GET", "shops/nobody").status == 404)
        for path in [
            "a%20b/stock/fig?count=1", "cy/stock/\(String(repeating: "x", count: 33))?count=1", "cy/stock/fig?count=-1",
        ] {
            #expect(try await ask(1, "POST", "shops/\(path)").status == 400, "\(path)")
        }
        #expect(try await ask(1, "POST", "shops/cy/stock/fig?count=0").status == 200)
        #expect(try await ask(2, "POST", "shops/cy/orders/fig").status == 409)
    }

    // MARK: HTTP requests

    private func ask(_ host: Int, _ method: String, _ path: String) async throws -> (status: Int, body: String) {
        let url = "http://127.0.0.1:\(ports[host])/\(path)"
        let output = try await run(
            "/usr/bin/curl", ["-s", "--max-time", "20", "-X", method, "-w", "%{http_code}", url]
        ).output
        return (Int(output.suffix(3)) ?? 0, String(output.dropLast(3)))
    }

    private func serves(_ host: Int) async throws {
        _ = try await eventually("process \(host) serves") { try await ask(host, "GET", "").status == 404 ? true : nil }
    }

    private func state(of tenant: String, at host: Int) async throws -> Shop {
        try JSONDecoder().decode(Shop.self, from: Data(try await ask(host, "GET", "shops/\(tenant)").body.utf8))
    }

    private func dispatcher(of hosts: StoreHosts, askedAt host: Int, except gone: Int? = nil) async throws -> Int {
        try await eventually("a dispatcher") { () -> Int? in
            let (status, name) = try await ask(host, "GET", "dispatcher")
            guard status == 200 else { return nil }
            let dispatcher = try hosts.host(named: name)
            return dispatcher == gone ? nil : dispatcher
        }
    }

    /// Waits until no order is open. The shop must have exactly the orders that were acknowledged.
    private func hasShipped(_ orders: Int, at host: Int) async throws {
        let shop = try await eventually("all orders are shipped") { () -> Shop? in
            let shop = try await state(of: "ann", at: host)
            return shop.open.isEmpty ? shop : nil
        }
        #expect(shop.ordered == orders && shop.stock == ["pear": 100 - orders])
    }
}
