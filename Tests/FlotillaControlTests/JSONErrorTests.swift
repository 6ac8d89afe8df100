import FlotillaCommandLine
import FlotillaTestNode
import FlotillaWire
import Foundation
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct JSONErrorTests {
    private struct Failure: Decodable {
        var code: String
        var message: String
        var advice: String?
        var exit_status: Int32
    }

    private func failure(of ran: Ran) throws -> Failure {
        let failure = try #require(JSONDecoder().decode([String: Failure].self, from: Data(ran.errors.utf8))["error"])
        #expect(failure.exit_status == ran.exitCode && !failure.message.isEmpty)
        #expect(ran.errors.count(where: \.isNewline) == 1)
        return failure
    }

    @Test(arguments: [
        [], ["cluster"], ["non\"sense\n"], ["put", "a"], ["get", "a", "--timeout", "0"], ["get", "--x"],
    ])
    func `usage errors are printed as JSON`(arguments: [String]) async throws {
        for line in [arguments + ["--output", "json"], ["--output=json"] + arguments] {
            let ran = await flotilla(line)
            #expect(try failure(of: ran).code == "usage")
            #expect(ran.exitCode == 2 && ran.output.isEmpty)
        }
    }

    @Test(arguments: [["lock", "--", "true", "--output", "json"], ["get", "--output", "json", "--output", "text"]])
    func `an overridden --output json, or one after --, does not select JSON errors`(arguments: [String]) async {
        #expect(await flotilla(arguments).errors.hasPrefix("Error: "))
    }

    @Test(arguments: [
        (["get", "a"], "not_found"), (["get", "a", "--cluster", "other"], "unknown_cluster"),
        (["put", "a", "b", "--if-index", "7"], "conflict"), (["counter", "get", "--cluster", "kv"], "wrong_machine"),
    ])
    func `failures with the same exit code have different codes`(arguments: [String], code: String) async throws {
        try await withNode { endpoint, _ in
            let ran = await flotilla(arguments + ["--output", "json", "--endpoints", endpoint])
            let failure = try failure(of: ran)
            #expect(failure.code == code)
            #expect(ran.exitCode == 1)
        }
    }

    @Test func `a partly completed command reports outcome_unknown instead of no_leader`() {
        #expect(ControlFailure(FlotillaError(.noLeader, "")).following("added").code.name == "outcome_unknown")
        #expect(ControlFailure(FlotillaError(.forbidden, "")).following("added").code.name == "forbidden")
    }

    @Test func `without a leader, member list prints the known members and fails`() async throws {
        struct Member: Decodable, Equatable { var id: String }
        struct List: Decodable {
            var leader: String?
            var members: [Member]
        }
        try await withNode { cluster in
            { received in
                guard case .request(.locate) = received else { return [] }
                return [.respond(cluster.located(at: cluster.nodes[0], leader: nil))]
            }
        } _: { endpoint, _ in
            let ran = await flotilla("member", "list", "--output", "json", "--timeout", "3", "--endpoints", endpoint)
            let (list, failure) = (try ran.json(as: List.self), try failure(of: ran))
            #expect(list.leader == nil && list.members == [Member(id: "kv@n1")])
            #expect(ran.exitCode == 4 && failure.code == "no_leader" && failure.advice != nil)
        }
    }
}
