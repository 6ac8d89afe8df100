import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests the commands for node maintenance, such as `can-stop`, `drain`, `decommission` and `rebalance`, against a
/// scripted fleet.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct NodeLifeTests {
    @Test func `a node may stop while its clusters have a majority without it`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            let leader = await fleet.run("node", "can-stop", "n1")
            #expect(leader.exitCode == 0 && leader.output == "n1 may stop; it leads 1 cluster\n", "\(leader)")
            fleet.change("kv") { $0.behind[$0.members[2]] = 5 }
            let behind = await fleet.run("node", "can-stop", "n2")
            #expect(behind.exitCode == 1, "\(behind)")
            #expect(behind.output == "kv: 2 of 3 voters are needed; kv@n3 is 5 entries behind\n")
            fleet.change("kv") { $0.behind = [:] }
            await fleet.stop(3)
            let down = await fleet.run("node", "can-stop", "n2", "--output", "json")
            #expect(down.exitCode == 1 && down.output.contains(#""can_stop":false"#), "\(down)")
            #expect(down.output.contains("kv@n3 is down or missing"))
            #expect(await fleet.run("node", "can-stop", "n9").exitCode == 4)
        }
    }

    @Test func `can-stop --wait returns as soon as the node may stop`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            fleet.change("kv") { $0.missing = [$0.members[2]] }
            async let ran = fleet.run("node", "can-stop", "n2", "--wait")
            // Wait for the third overview request, by which time the command has completed one check and seen the
            // missing member.
            await fleet.nodes[1].wait { received in
                received.count { if case .request(.overview(_, _)) = $0 { true } else { false } } >= 3
            }
            fleet.change("kv") { $0.missing = [] }
            let result = await ran
            #expect(result.exitCode == 0, "\(result)")
            #expect(result.errors == "flotilla: waiting for kv: 2 of 3 voters are needed; kv@n3 is down or missing\n")
        }
    }

    @Test func `a node can be named by its address, also while it is down`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            let addresses = fleet.nodes.map(\.address.description)
            #expect(await fleet.run("node", "can-stop", addresses[1]).output == "n2 may stop\n")
            #expect(await fleet.run("transfer-leadership", addresses[1]).output == "kv@n2\n")
            let started = await fleet.run("cluster", "start", "b", "--members", "n1,\(addresses[2])")
            #expect(started.output.hasPrefix("started b@n1 b@n3,"), "\(started)")
            #expect(await fleet.run("cluster", "start", "c", "--members", "n1,\(addresses[0])").exitCode == 2)
            await fleet.stop(3)
            #expect(await fleet.run("node", "status", addresses[2]).output.hasPrefix("n3\tdown"))
            #expect(await fleet.run("member", "remove", "kv@\(addresses[2])").exitCode == 0)
            #expect(fleet.members == ["kv": "n1 n2*"])
        }
    }

    @Test func `can-stop reports clusters with one or two voters, unless --ignore-small is given`() async throws {
        try await PretendedFleet.with(2, ["alone": [1], "pair": [1, 2]]) { fleet in
            let ran = await fleet.run("node", "can-stop", "n1", "--wait")
            #expect(ran.exitCode == 1 && ran.output == "alone: it has no other voter\npair: it has only 2 voters\n")
            #expect(await fleet.run("node", "can-stop", "n1", "--ignore-small").exitCode == 0)
        }
    }

    @Test func `drain moves leaders off a node, and undrain moves them back`() async throws {
        try await PretendedFleet.with(3, ["a": [1, 2, 3], "b": [1, 2, 3], "c": [2, 1, 3], "d": [3, 1, 2]]) { fleet in
            let drained = await fleet.run("node", "drain", "n1")
            #expect(drained.exitCode == 0 && drained.output == "moved 2 leaders away from n1\n", "\(drained)")
            #expect(fleet.members == ["a": "n1 n2* n3", "b": "n1 n2 n3*", "c": "n2* n1 n3", "d": "n3* n1 n2"])
            let back = await fleet.run("node", "undrain", "n1")
            #expect(back.exitCode == 0 && back.output == "moved 1 leader to n1\n", "\(back)")
            #expect(fleet.members.values.count { $0.contains("n1*") } == 1)
        }
        try await PretendedFleet.with(1, ["alone": [1]]) { fleet in
            let ran = await fleet.run("node", "drain", "n1")
            #expect(ran.exitCode == 1 && ran.errors.contains("n1 is still the leader of 1 cluster: alone"), "\(ran)")
        }
    }

    @Test func `drain does not retry a transfer that the access file forbids`() async throws {
        try await PretendedFleet.with(2, ["a": [1, 2], "b": [1, 2]]) { fleet in
            fleet.change("a") { $0.isGuarded = true }
            // The timeout exceeds the test's time limit, so the test fails if the command waits for it.
            let ran = await fleet.run("node", "drain", "n1", "--timeout", "600")
            #expect(ran.exitCode == 1 && ran.output == "moved 1 leader away from n1\n", "\(ran)")
            #expect(
                ran.errors.contains("still the leader of 1 cluster: a (client/app may not administer it)"), "\(ran)")
            #expect(fleet.requests.count { if case .transferLeadership = $0 { true } else { false } } == 2)
        }
    }

    @Test func `undrain waits for a starting node to finish its elections`() async throws {
        try await PretendedFleet.with(2, ["a": [1, 2], "b": [1, 2]]) { fleet in
            for name in ["a", "b"] { fleet.change(name) { $0.states[$0.members[1]] = "candidate" } }
            async let ran = fleet.run("node", "undrain", "n2", "--timeout", "30")
            await fleet.nodes[1].wait { received in
                received.count { if case .request(.overview(_, _)) = $0 { true } else { false } } >= 2
            }
            #expect(fleet.members == ["a": "n1* n2", "b": "n1* n2"])
            for name in ["a", "b"] { fleet.change(name) { $0.states = [:] } }
            let result = await ran
            #expect(result.exitCode == 0 && result.output == "moved 1 leader to n2\n", "\(result)")
        }
    }

    @Test func `undrain does not wait for non-voters`() async throws {
        try await PretendedFleet.with(2, ["a": [1, 2], "b": [1, 2], "c": [1, 2]]) { fleet in
            fleet.change("c") { $0.states[$0.members[1]] = "nonVoter" }
            // The timeout exceeds the test's time limit, so the test fails if the command waits for it.
            let ran = await fleet.run("node", "undrain", "n2", "--timeout", "600")
            #expect(ran.exitCode == 0 && ran.output.hasPrefix("moved "), "\(ran)")
        }
    }

    @Test func `rebuild retries until the other nodes know that the empty node is back`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            async let ran = fleet.run("node", "rebuild", "n3", "--timeout", "30")
            await fleet.nodes[0].wait { received in
                received.contains { if case .request(.rebuildNode(_)) = $0 { true } else { false } }
            }
            fleet.change("kv") { $0.missing = [$0.members[2]] }
            let result = await ran
            #expect(result.exitCode == 0 && result.output == "the members on n3 are being replaced\n", "\(result)")
            fleet.change("kv") { $0.missing = [] }
            let healthy = await fleet.run("node", "rebuild", "n3", "--timeout", "0.5")
            #expect(healthy.exitCode == 1 && healthy.errors.contains("no member is missing on node n3"), "\(healthy)")
        }
    }

    @Test func `decommission moves a node's members to another node`() async throws {
        try await PretendedFleet.with(4, ["a": [3, 1, 2], "b": [1, 2, 3], "c": [1, 2]]) { fleet in
            let before = fleet.members
            let dry = await fleet.run("node", "decommission", "n3", "--to", "n4", "--dry-run")
            #expect(dry.output == "would move a from n3 to n4\nwould move b from n3 to n4\n", "\(dry)")
            #expect(fleet.members == before)
            let ran = await fleet.run("node", "decommission", "n3", "--to", "n4", "--parallel", "1")
            #expect(
                ran.exitCode == 0 && ran.output.hasPrefix("moved a from n3 to n4\nmoved b from n3 to n4\n"), "\(ran)")
            #expect(ran.output.contains("flotilla node forget n3"))
            #expect(fleet.members == ["a": "n1 n2 n4*", "b": "n1* n2 n4", "c": "n1* n2"])
            #expect(
                fleet.requests.count { if case .fleet(.controlServer(_, _, .delete, _)) = $0 { true } else { false } }
                    == 2)
            #expect(await fleet.run("node", "decommission", "n3", "--to", "n9").exitCode == 4)
            let own = await fleet.run("node", "decommission", "n2", "--to", "n2")
            #expect(own.exitCode == 2 && own.errors.contains("must include a node other than"), "\(own)")
        }
    }

    /// These nodes don't record moves in the log, so the command cannot tell whether a fourth member is left from an
    /// interrupted move.
    @Test func `decommission does not remove a member just because its cluster seems too large`() async throws {
        try await PretendedFleet.with(4, ["grown": [1, 2, 3], "three": [1, 2, 3]]) { fleet in
            fleet.change("grown") { $0.members.append(fleet.nodes[3].name) }
            let ran = await fleet.run("node", "decommission", "n3", "--to", "n4")
            #expect(
                ran.exitCode == 3 && ran.errors.contains("grown: the cluster already has a member on every eligible"),
                "\(ran)")
            #expect(fleet.members == ["grown": "n1* n2 n3 n4", "three": "n1* n2 n4"])
            #expect(!ran.output.contains("has no members"))
        }
    }

    @Test func `a dry run prints its plan as JSON`() async throws {
        try await PretendedFleet.with(3, ["a": [1, 2], "b": [1]]) { fleet in
            let members = await fleet.run("node", "decommission", "n2", "--dry-run", "--output", "json")
            let move = #"{"cluster":"a","from":"n2","to":"n3"}"#
            #expect(members.output == #"{"failed":[],"moved":[],"would_lead":[],"would_move":[\#(move)]}\#n"#)
            let leaders = await fleet.run("rebalance", "--leaders-only", "--dry-run", "--output", "json")
            let lead = #"{"cluster":"a","from":"n1","to":"n2"}"#
            #expect(leaders.output == #"{"failed":[],"moved":[],"would_lead":[\#(lead)],"would_move":[]}\#n"#)
        }
    }

    @Test func `decommission does not declare an unreachable node empty`() async throws {
        try await PretendedFleet.with(4, ["kv": [1, 2, 3]]) { fleet in
            await fleet.stop(3)
            let ran = await fleet.run("node", "decommission", "n3")
            #expect(ran.exitCode == 5 && ran.output == "moved kv from n3 to n4\n", "\(ran)")
        }
    }

    @Test func `server shrink lists the unreachable members that it could not compare`() async throws {
        try await PretendedFleet.with(3, ["kv": [2, 1, 3]]) { fleet in
            for number in [2, 3] { await fleet.stop(number) }
            let ran = await fleet.run("server", "shrink", "kv@n1")
            #expect(ran.output.contains("These members do not answer, and may have more: kv@n2, kv@n3."), "\(ran)")
        }
    }

    @Test(arguments: [false, true])
    func `server shrink fails if another surviving member is shrunk concurrently`(hasRival: Bool) async throws {
        try await PretendedFleet.with(5, ["kv": [3, 1, 2, 4, 5]]) { fleet in
            for number in 3...5 { await fleet.stop(number) }
            if hasRival { fleet.change("kv") { $0.rivals = [$0.members[2]] } }
            let ran = await fleet.run("server", "shrink", "kv@n1", "--yes")
            #expect(ran.exitCode == (hasRival ? 3 : 0), "\(ran)")
            #expect(ran.errors.contains("kv@n2 was shrunk at the same time") == hasRival, "\(ran)")
        }
    }

    @Test func `--ignore-small does not skip a cluster whose third voter is catching up`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            fleet.change("kv") { $0.states[$0.members[2]] = "promotable" }
            let ran = await fleet.run("node", "can-stop", "n2", "--ignore-small")
            #expect(ran.exitCode == 1, "\(ran)")
        }
    }

    @Test func `rebalance skips a cluster if the zone of one of its nodes is unknown`() async throws {
        try await PretendedFleet.with(4, zones: ["a", "b", "c", "c"], ["x": [1, 2, 3], "y": [1, 2, 3]]) { fleet in
            await fleet.stop(3)
            let ran = await fleet.run("rebalance")
            #expect(ran.output.hasPrefix("moved 0 members"), "\(ran)")
            #expect(ran.errors.contains("x keeps its members: the zone of node n3 is not known"))
        }
    }

    @Test func `rebalance gives a new node its share of members and leaders`() async throws {
        let clusters: KeyValuePairs = ["a": [1, 2, 3], "b": [1, 2, 3], "c": [1, 2, 3], "d": [1, 2, 3]]
        try await PretendedFleet.with(4, clusters) { fleet in
            let dry = await fleet.run("rebalance", "--leaders-only", "--dry-run")
            #expect(dry.output.split(separator: "\n").count == 2, "\(dry)")
            let ran = await fleet.run("rebalance")
            #expect(ran.exitCode == 0 && ran.output.hasSuffix("moved 3 members and 2 leaders\n"), "\(ran)")
            for node in ["n1", "n2", "n3", "n4"] {
                #expect(fleet.members.values.count { $0.contains(node) } == 3)
                #expect(fleet.members.values.count { $0.contains(node + "*") } == 1)
            }
        }
    }

    @Test func `members are spread over zones`() async throws {
        try await PretendedFleet.with(5, zones: ["a", "a", "b", "b", "c"], ["kv": [1, 2, 3]]) { fleet in
            let ran = await fleet.run("cluster", "start", "new")
            for zone in [["n1", "n2"], ["n3", "n4"], ["n5"]] {
                #expect(zone.count { ran.output.contains("new@\($0)") } == 1, "\(ran)")
            }
            #expect(await fleet.run("rebalance").output.contains("moved kv from n1 to n5\n"))
            let many = await fleet.run("cluster", "start", "new", "--size", "6")
            #expect(
                many.exitCode == 1 && many.errors.contains("only these can take one: n1, n2, n3, n4, n5"), "\(many)")
            #expect(await fleet.run("cluster", "start", "new", "--size", "2", "--members", "n1").exitCode == 2)
        }
    }

    @Test func `node status reports missing and lagging members`() async throws {
        try await PretendedFleet.with(3, zones: ["a", "b"], ["kv": [1, 2, 3], "lost": [1, 2, 3]]) { fleet in
            fleet.change("lost") { $0.missing = [$0.members[1]] }
            fleet.change("kv") { $0.behind[$0.members[1]] = 4_000 }
            await fleet.stop(3)
            let all = await fleet.run("node", "status")
            let lines = all.output.split(separator: "\n").map {
                $0.split(separator: "\t").dropLast().joined(separator: "|")
            }
            #expect(
                lines == [
                    "n1|up|a|2 members|2 leaders|0 missing|0 behind", "n2|up|b|2 members|0 leaders|1 missing|1 behind",
                    "n3|down|-|2 members|0 leaders|0 missing|0 behind",
                ])
            let one = await fleet.run("node", "status", "n2")
            #expect(one.output.hasSuffix("  kv@n2\thas 6000 of 10000 entries\n  lost@n2\tmissing\n"), "\(one)")
            #expect(await fleet.run("node", "status", "n9").exitCode == 4)
        }
    }

    @Test func `the status shows a failing snapshot and its cause`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            fleet.change("kv") { $0.snapshotFaults[$0.members[1]] = "snapshots are failing: too deep" }
            let status = await fleet.run("node", "status", "n2")
            #expect(
                status.output.hasSuffix("\t1 failing snapshot\n  kv@n2\tsnapshots are failing: too deep\n"), "\(status)"
            )
            #expect(status.errors.contains("snapshots of these clusters are failing"))
        }
    }

    @Test func `node status reports a small lag if it persists`() async throws {
        try await PretendedFleet.with(3, ["kv": [1, 2, 3]]) { fleet in
            fleet.change("kv") { $0.behind[$0.members[1]] = 40 }
            let status = await fleet.run("node", "status", "n2")
            #expect(
                status.output.contains("1 behind") && status.output.contains("has 9960 of 10000 entries"), "\(status)")
        }
    }
}
