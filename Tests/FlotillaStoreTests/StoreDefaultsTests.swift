import FlotillaClient
import FlotillaMachine
import FlotillaNode
import FlotillaWire
import Foundation
import Logging
import NIOCore
import TestSupport
import Testing

@testable import FlotillaStore

/// A test state machine that adds each command to a sum, and calls the handler `ring` with the new sum. Its settings
/// contain the initial sum.
private struct Bell: StateMachine {
    var sum: Int64

    init(configuration: MachineConfiguration) throws { sum = try Int64(wholePiece: configuration.settings) }

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        sum += command
        effects.call("ring", sum)
        return sum
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
}

/// Tests the default settings with which a `StoreNode` starts.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct StoreDefaultsTests {
    private func configuration(
        _ environment: [String: String], name: NodeName? = nil, listen: NodeAddress? = nil, directory: String? = nil
    ) throws -> NodeConfiguration {
        try StoreDefaults(environment: environment).configuration(name: name, listen: listen, directory: directory)
    }

    @Test func `a node's settings come from the arguments, then the environment, then fixed defaults`() throws {
        let plain = try configuration(["FLOTILLA_DATA_DIR": ""])
        #expect("\(plain.listen)" == "127.0.0.1:7401" && "\(plain.name)" == "127.0.0.1-7401")
        #expect(plain.dataDirectory == "flotilla-127.0.0.1-7401")
        let environment = [
            "FLOTILLA_LISTEN": "10.0.0.5:7000", "FLOTILLA_NAME": "n5", "FLOTILLA_DATA_DIR": "/var/lib/five",
        ]
        let told = try configuration(environment)
        #expect("\(told.listen)" == "10.0.0.5:7000" && "\(told.name)" == "n5" && told.dataDirectory == "/var/lib/five")
        let given = try configuration(
            environment, name: try NodeName("n6"), listen: try NodeAddress("[::1]:1"), directory: "six")
        #expect("\(given.listen)" == "[::1]:1" && "\(given.name)" == "n6" && given.dataDirectory == "six")
    }

    @Test func `the TLS and access file settings are read from the environment`() throws {
        let told = try configuration([
            "FLOTILLA_CERTS_DIR": "/certs", "FLOTILLA_TLS": "accept", "FLOTILLA_ACCESS_FILE": "/access",
        ])
        #expect(told.certsDirectory == "/certs" && told.tls == .accept && told.accessFile == "/access")
        let plain = try configuration([:])
        #expect(plain.certsDirectory == nil && plain.tls == nil && plain.accessFile == nil)
    }

    @Test(arguments: ["FLOTILLA_LISTEN", "FLOTILLA_NAME", "FLOTILLA_TLS"])
    func `the error for an invalid environment variable names the variable`(
        _ key: String
    ) {
        #expect { try configuration([key: "a/b"]) } throws: { error in
            (error as? FlotillaError)?.code == .invalidArgument && "\(error)".contains(key)
        }
    }

    @Test func `environment variables are parsed as in flotilla-node, and unused ones cause a warning`() throws {
        let told = try configuration(["FLOTILLA_TLS": "Accept\r", "FLOTILLA_NAME": "n5 ", "FLOTILLA_LISTEN": "a:1\r"])
        #expect(told.tls == .accept && "\(told.name)" == "n5" && "\(told.listen)" == "a:1")
        #expect(throws: FlotillaError.self) { try configuration(["FLOTILLA_DATA_DIR": "~/data"]) }
        #expect(throws: FlotillaError.self) { try configuration([:], directory: "~/data") }
        #expect(
            StoreDefaults(environment: ["FLOTILLA_ADVERTISE": "a:1", "FLOTILLA_NAME": "n5"]).notes
                == ["FLOTILLA_ADVERTISE is set, but StoreNode does not read it"])
    }

    @Test func `different spellings of a directory have the same canonical path`() {
        let root = NSTemporaryDirectory() + UUID().uuidString
        let place = RunningStores.place(of: root)
        #expect(place.hasPrefix("/") && place.hasSuffix(String(root.suffix(36))))
        #expect(RunningStores.place(of: "\(root)/") == place)
        #expect(RunningStores.place(of: "\(root)/a") == "\(place)/a")
        #expect(RunningStores.place(of: "/") == "/" && RunningStores.place(of: "/\(UUID())/").count == 37)
        #expect(RunningStores.place(of: "not-there") == RunningStores.place(of: "./not-there"))
        #expect(RunningStores.place(of: "not-there").hasPrefix("/"))
    }

    @Test func `a store's state machine receives its settings, and can call the registered handlers`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-bell-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var machines = MachineRegistry()
        machines.register(Bell.self, as: "bell")
        var logger = Logger(label: "n1")
        logger.logLevel = .error
        let (rings, heard) = AsyncStream.makeStream(of: ByteBuffer.self)
        let node = try await StoreNode.start(
            in: directory, listen: NodeAddress(host: "127.0.0.1", port: 0), name: try NodeName("n1"),
            id: try ClusterName("tower"), machines: machines, handlers: ["ring": { heard.yield($0.argument) }],
            machine: "bell", settings: ByteBuffer(integer: Int64(40), endianness: .little), timeout: .seconds(20),
            logger: logger)
        let bell = node.store.client.cluster(node.store.id, of: Bell.self)
        #expect(try await bell.process(2).reply == 42)
        var taken = rings.makeAsyncIterator()
        #expect(await taken.next() == ByteBuffer(integer: Int64(42), endianness: .little))
        #expect(try await node.node.query(node.store.id, of: Bell.self) { machine, _ in machine.sum } == 42)
        try await node.stop()
    }
}
