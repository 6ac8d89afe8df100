import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import FlotillaWire

/// The example of FlotillaNode.docc.
enum FlotillaNodePage {
    static func run() async throws {
        let address = try NodeAddress("127.0.0.1:7401")
        let configuration = NodeConfiguration(name: try NodeName("n1"), listen: address, dataDirectory: "data")
        let node = FlotillaNode(configuration: configuration, machines: .shipped)
        try await node.run()
    }
}
