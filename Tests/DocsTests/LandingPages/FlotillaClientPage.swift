import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The example of FlotillaClient.docc.
enum FlotillaClientPage {
    static func run() async throws {
        let client = try await FlotillaClient.connect(to: [NodeAddress("127.0.0.1:7401")])
        let visits = client.cluster(try ClusterName("visits"), of: Counter.self)
        print(try await visits.process(Counter.Command(amount: 1)).reply)
        await client.shutdown()
    }
}
