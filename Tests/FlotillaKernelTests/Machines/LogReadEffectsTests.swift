import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests log reads that are addressed to the member on a particular node. That member executes the resulting effects
/// even if it is a follower.
@Suite struct LogReadEffectsTests {
    @Test func `a follower can append a command as the result of its log read`() throws {
        let rig = try ScriptedRig()
        let other = try rig.leader % 3 + 1
        #expect(try rig.run("appendon n\(other) hello") == "did appendon")
        #expect(try rig.allAreTold(["hello"]))
    }

    @Test func `a handler call that names a node runs only on that node`() throws {
        let rig = try ScriptedRig()
        for number in 1...3 { #expect(try rig.run("callon n\(number) hello\(number)") == "did callon") }
        rig.fleet.run(milliseconds: 500)
        for number in 1...3 {
            let calls = rig.fleet[number].calls
            #expect(calls.map(\.handler) == ["handler"])
            #expect(try calls.map { try Text(wholePiece: $0.argument).text } == ["hello\(number)"])
        }
    }

    @Test func `a follower can send a message to a session whose client is connected to the follower`() throws {
        let rig = try ScriptedRig()
        let other = try rig.leader % 3 + 1
        let session = try rig.session(at: try rig.leader, home: "n\(other)")
        _ = rig.client(other).ask(.keepSessions(try rig.uid(other), [session]))
        #expect(try rig.run("sendon n\(other) \(session) hello") == "did sendon")
        #expect(
            rig.fleet.run {
                rig.client(other).events[SessionID(session)]?.contains {
                    if case .message(let bytes, _) = $0 {
                        (try? Text(wholePiece: bytes).text) == "hello"
                    } else {
                        false
                    }
                } ?? false
            })
    }
}
