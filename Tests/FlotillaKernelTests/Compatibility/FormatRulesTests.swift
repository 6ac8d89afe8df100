import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct FormatRulesTests {
    @Test(arguments: UInt8(0)...5) func `each level includes the capabilities of the lower levels`(level: UInt8) {
        let rules = FormatRules(FormatLevel(level))
        let first: Set = [rules.allowsMoves, rules.marksCheckedCommands, rules.storesSessionLeases]
        let second: Set = [
            rules.storesIntent, rules.storesNumberFloor, rules.usesAnnouncedVersions, rules.allowsCensus,
        ]
        #expect(first == [level >= 1])
        #expect(second == [level >= 2])
        #expect(rules.storesHistories == (level >= 3))
        #expect(rules.decodesByCurrentRules == (level >= 4))
        #expect(rules.isUpgradable == (level < 4))
        #expect(rules.isSupported == (level <= 4))
        #expect(rules.needsUpgrade(to: .healing) == (level < 2))
    }

    @Test func `a peer that has never connected delays a format upgrade until an operator approves it`() throws {
        var row = Roster.Node(try KernelFleet(1)[1].kernel.identity)
        row.offeredLevel = .healing
        var roster = Roster([row])
        #expect(FormatRules.fleetLevel(of: roster, hasUnmetPeers: false) == .healing)
        #expect(FormatRules.fleetLevel(of: roster, hasUnmetPeers: true) == .original)
        roster.approvedLevel = FormatLevel(.max)
        #expect(FormatRules.fleetLevel(of: roster, hasUnmetPeers: true) == .highest)
    }
}
