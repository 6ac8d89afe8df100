import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests how calls into a state machine are attributed and timed.
@Suite struct MachineGateTests {
    private let uid = ServerUID(high: 1, low: 2)
    private let page = ApplyMarkPage()

    /// Simulates a run of the process that ends in the state in which `body` leaves the page.
    private func run(_ body: (ApplyMark) -> Void) throws { body(try ApplyMark(page)) }

    @Test(arguments: MachineCall.allCases)
    func `two crashes in a call halt the member, unless the call is a query`(call: MachineCall) throws {
        try run { _ = $0.gate.enter(call, of: uid) }
        try run { mark in
            #expect(mark.poisoned.isEmpty)
            // Applying entries says nothing about the other calls.
            mark.begin(uid, from: 1, through: 1_000)
            mark.end(uid, through: 1_000)
            _ = mark.gate.enter(call, of: uid)
        }
        #expect(try ApplyMark(page).poisoned.map(\.call) == (call == .query ? [] : [call]))
    }

    @Test func `crashes in different calls of a member add up, and crashes of different members do not`() throws {
        try run { _ = $0.gate.enter(.tick, of: uid) }
        try run { _ = $0.gate.enter(.tick, of: ServerUID(high: 3, low: 4)) }
        try run { mark in
            #expect(mark.poisoned.isEmpty)
            mark.begin(uid, from: 500, through: 501)
        }
        #expect(try ApplyMark(page).poisoned.map(\.uid) == [uid])
    }

    private func watchedGate(members: Int = 2, isOfApplication: Bool = true) throws -> (MachineGate, MachineCallWatch) {
        let gate = ApplyMark().gate
        for number in 0..<members {
            let id = ServerID(cluster: try ClusterName("c\(number)"), node: try NodeName("n1"))
            gate.add(id, uid: ServerUID(high: 1, low: UInt64(2 + number)), isOfApplication: isOfApplication)
        }
        return (gate, MachineCallWatch(gate, limit: .seconds(3)) { _ in nil })
    }

    private func findings(_ watch: inout MachineCallWatch, ticks: Int) -> [String] {
        (0..<ticks).flatMap { _ in watch.tick() }.map { String("\($0)".prefix { $0 != "(" }) }
    }

    @Test func `a call is slow after a second and overdue at the limit, and is reported for five minutes`() throws {
        var (gate, watch) = try watchedGate()
        _ = gate.enter(.query, of: uid)
        #expect(findings(&watch, ticks: 10) == [] && gate.slowCall(of: uid) == nil)
        #expect(findings(&watch, ticks: 20) == ["slow"])
        #expect(findings(&watch, ticks: 1) == ["overdue"])
        gate.leave()
        #expect(findings(&watch, ticks: 2_999) == [] && gate.slowCall(of: uid)?.duration == .seconds(3))
        #expect(findings(&watch, ticks: 1) == [] && gate.slowCall(of: uid) == nil)
    }

    @Test func `consecutive short calls are not one long call`() throws {
        var (gate, watch) = try watchedGate()
        for _ in 0..<10 {
            _ = gate.enter(.tick, of: uid)
            #expect(findings(&watch, ticks: 9) == [])
            gate.leave()
        }
    }

    @Test func `a background call, or a call of a node's only cluster, is never overdue`() throws {
        var (gate, watch) = try watchedGate()
        #expect(gate.runInBackground(ApplyMark.Range(.encoding, of: uid)) { findings(&watch, ticks: 100) } == ["slow"])
        (gate, watch) = try watchedGate(members: 1)
        _ = gate.enter(.apply, of: uid)
        #expect(findings(&watch, ticks: 100) == ["slow"])
    }

    @Test func `a worker's call is overdue once, and its wait for a processor does not count`() throws {
        let (gate, _) = try watchedGate()
        var ticks = 0
        var watch = MachineCallWatch(gate, limit: .seconds(3)) { _ in
            ticks += 1
            return (running: .milliseconds(25 * ticks), waiting: .milliseconds(75 * ticks))
        }
        gate.runInBackground(ApplyMark.Range(.query, of: uid)) {
            #expect(findings(&watch, ticks: 110) == ["slow"])
            #expect(findings(&watch, ticks: 200) == ["overdueJob"])
        }
    }

    @Test func `a call that uses no processor time is blocked after ten seconds`() throws {
        let (gate, _) = try watchedGate()
        var watch = MachineCallWatch(gate, limit: .seconds(300)) { _ in (running: .seconds(1), waiting: .zero) }
        gate.runInBackground(ApplyMark.Range(.encoding, of: uid)) {
            #expect(findings(&watch, ticks: 101) == ["slow"])
            #expect(findings(&watch, ticks: 1) == ["blocked"])
        }
    }

    @Test func `an overdue call records its entry, and entries that have crashed the node are applied one at a time`()
        throws
    {
        let overdue = ApplyMark.Range(.apply, of: uid, isOverdue: true, entry: 173)
        #expect(overdue.entries == 173...173 && overdue.isOverdue && overdue.call == .apply)
        let page = ApplyMarkPage()
        try ApplyMark(page).begin(uid, from: 10, through: 20)
        let mark = try ApplyMark(page)
        #expect([5, 10, 20, 21].map { mark.endOfBatch(from: $0, through: 30, of: uid) } == [9, 10, 20, 30])
    }

    @Test func `a built-in state machine is not watched`() throws {
        var (gate, watch) = try watchedGate(isOfApplication: false)
        _ = gate.enter(.apply, of: uid)
        #expect(findings(&watch, ticks: 100) == [])
    }
}
