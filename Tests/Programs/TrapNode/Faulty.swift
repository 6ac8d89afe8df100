import FlotillaMachine
import FlotillaWire
import Foundation
import NIOCore
import Synchronization

/// A state machine whose last command selects a bug. A query sleeps for as many milliseconds as it says.
struct Faulty: StateMachine, MachineWithDeadlines, WireCodable {
    private static let (trapInDeadlines, trapInDecoding, endlessCommand): (Int64, Int64, Int64) = (1, 2, 3)
    /// The decoder has its bug only after a restart, because a node also decodes each snapshot that it writes.
    private static let hasEncoded = Atomic(false)
    private var bug: Int64 = 0

    init(configuration: MachineConfiguration) {
        precondition(configuration.cluster.description != "unborn", "a bug in the initializer")
    }

    init(from reader: inout WireReader) throws(WireError) {
        bug = try Int64(from: &reader)
        precondition(bug != Self.trapInDecoding || Self.hasEncoded.load(ordering: .relaxed), "a bug in the decoder")
    }

    func encode(into buffer: inout ByteBuffer) {
        Self.hasEncoded.store(true, ordering: .relaxed)
        bug.encode(into: &buffer)
    }

    var deadlines: [String: LeaderTime] {
        precondition(bug != Self.trapInDeadlines, "a bug in the deadlines")
        return [:]
    }

    mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
        bug = command
        while bug == Self.endlessCommand { usleep(10_000) }
        return bug
    }

    func answer(_ milliseconds: Int64, at context: QueryContext) -> Int64 {
        if milliseconds > 0 { FileHandle.standardOutput.write(Data("a slow query has begun\n".utf8)) }
        let end = ContinuousClock.now + .milliseconds(milliseconds)
        while .now < end { usleep(10_000) }
        return milliseconds
    }
}
