import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

extension KernelFleet {
    /// Adds `amount` to a counter. The command is sent to the member on the node with the given number.
    ///
    /// - Returns: The counter's new value, or `nil` if no reply arrives within one second.
    func add(_ amount: Int64, at number: Int, of cluster: String = "c") throws -> Int64? {
        let server = try #require(self.server(cluster, on: number))
        let client = self.client(of: self[number])
        let asked = client.add(amount, to: server.uid)[0]
        _ = run(atMost: 1_000) { client.number(asked) != nil }
        return client.number(asked)
    }
}
