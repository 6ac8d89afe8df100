import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct RemoteCapabilitiesTests {
    @Test(arguments: 0..<7) func `each feature bit enables only its own capability`(bit: Int) {
        let features = RemoteCapabilities(announced: 1 << bit)
        #expect(
            [features.allowsSeparateQueries, features.understandsNoRoom, features.isOperator]
                == [bit == 2, bit == 4, bit == 6])
    }

    @Test func `a node of an unsupported release is refused with the reason`() throws {
        let fleet = try KernelFleet(2)
        fleet.olderNodes = [fleet[2].name]
        fleet.run(milliseconds: 2_000)
        #expect(!fleet.sees(1, 2) && !fleet.sees(2, 1))
        #expect(fleet[1].events.contains { "\($0)".contains("node n2 runs a release before 0.6") })
    }
}
