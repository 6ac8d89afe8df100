import FlotillaTestKit
import Hummingbird
import Metrics
import Testing

@Suite struct TestKitTests {
    @Test func `the counter state machine and the counter metric can be used in one file`() throws {
        let metric: Counter = .init(label: "visits")
        let visits = try TestCluster(of: CounterMachine.self)
        #expect(try visits.process(.init(amount: 2)) == 2)
        #expect(metric.label == "visits")
    }
}
