import FlotillaWire
import Testing

@testable import FlotillaKernel

@Suite struct RemoteCapabilitiesTests {
    private let oldPing = PeerMessage.Ping(sequence: 0, digest: 0, count: 0, lastBatch: 0)
    private let newPing = PeerMessage.Ping(
        sequence: 0, digest: 0, count: 0, lastBatch: 0, isFull: false, wallClock: 1, program: 7)

    @Test(arguments: 0..<7) func `each feature bit enables only its own capabilities`(bit: Int) {
        let features = RemoteCapabilities(announced: 1 << bit)
        let byBit = [
            [
                features.keepsRoster, features.answersNameInquiries, features.answersProgressQueries,
                features.acceptsReplacementRequests,
            ],
            [features.acceptsEarlyChunks],
            [features.allowsSeparateQueries],
            [
                features.acceptsHealingMessages, features.reportsDuties, features.canHostCatalogue,
                features.adoptsFleetID,
            ],
            [features.understandsNoRoom],
        ]
        for (index, answers) in byBit.enumerated() { #expect(Set(answers) == [index == bit]) }
    }

    @Test func `pings distinguish the releases that announce no features`() {
        var features = RemoteCapabilities()
        #expect(features.sendsWallClock && !features.confirmsDeletions)
        for ping in [oldPing, newPing, oldPing] {
            features.notePing(ping)
            let answers = [
                features.sendsWallClock, features.confirmsDeletions, features.reportsEmptyNodes,
                features.acceptsReplacementRequests,
            ]
            #expect(Set(answers) == [ping == newPing])
        }
    }

    @Test func `a handshake replaces the announced features`() {
        var features = RemoteCapabilities()
        features.noteHandshake(RemoteCapabilities(announced: Hello.nodeFeatures))
        #expect(features.keepsRoster && features.confirmsDeletions)
        features.noteHandshake(RemoteCapabilities())
        #expect(!features.keepsRoster)
    }

    @Test func `a peer's executable checksum is kept after a reconnection but not after a restart`() {
        var features = RemoteCapabilities()
        features.notePing(newPing)
        features.noteHandshake(RemoteCapabilities())
        #expect(features.runs(program: 7) && !features.runs(program: 8))
        features.noteRestart()
        #expect(!features.runs(program: 7) && !features.runs(program: nil))
    }
}
