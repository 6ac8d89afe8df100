import FlotillaMachine
import Testing

@testable import FlotillaEngine

@Suite struct DecodedCommandKeepersTests {
    private final class Machine: HostedMachine {
        var keepsCommands = true
        override func releaseDecodedCommands() -> Bool { !keepsCommands }
    }

    @Test func `a ninth leader keeps commands only after another leader has applied its commands or is gone`() {
        var keepers = DecodedCommandKeepers()
        var machines = (0..<10).map { _ in Machine() }
        func admitted() -> [Int] { machines.indices.filter { keepers.admits(machines[$0], commands: 16) } }
        #expect(admitted() == Array(0..<8))
        machines[2].keepsCommands = false
        #expect(admitted() == Array(0..<9))
        machines[2].keepsCommands = true
        #expect(admitted() == [0, 1, 3, 4, 5, 6, 7, 8])
        machines.removeFirst()
        #expect(admitted() == Array(0..<8))
    }

    @Test func `the commands of a short frame are not kept`() {
        var keepers = DecodedCommandKeepers()
        let isAdmitted = keepers.admits(Machine(), commands: 15)
        #expect(!isAdmitted)
    }
}
