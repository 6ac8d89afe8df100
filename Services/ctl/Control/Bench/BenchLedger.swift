import FlotillaWire
import Histogram
import NIOCore

/// Tracks the operations of one benchmark connection: which are in flight, which are to be submitted next, and the
/// results of the completed operations.
///
/// This type is deliberately not generic over the state machine, so the per-operation code needs no type metadata at
/// run time.
struct BenchLedger {
    /// The schedule of the operations; `nil` to submit them as fast as possible.
    var pace: BenchPace?
    var keepsSamples: Bool
    private(set) var window: Range<NIODeadline> = .distantFuture..<(.distantFuture)
    /// The start time of each operation, indexed by correlation ID: when the operation was submitted or, with `--rate`,
    /// when it was due.
    private var starts: [NIODeadline] = []
    private var open = 0
    /// The correlation IDs that have no operation in flight, and are free for the next operations.
    private var ready: [UInt64] = []
    private(set) var tally = BenchTally()

    init(pace: BenchPace?, keepsSamples: Bool) {
        self.pace = pace
        self.keepsSamples = keepsSamples
    }

    /// Starts the run, with one concurrent operation for each correlation ID. Each ID must be less than
    /// `correlations.count`.
    mutating func begin(_ correlations: [UInt64], _ window: Range<NIODeadline>) {
        self.window = window
        starts = Array(repeating: .distantFuture, count: correlations.count)
        ready = correlations
        pace?.begin(at: .now())
    }

    /// Removes and returns the correlation IDs for which a new operation is due.
    mutating func removeDue(_ now: NIODeadline) -> [UInt64] {
        guard now < window.upperBound else { return [] }
        let due = min(ready.count, pace?.due(by: now) ?? ready.count)
        let taken = Array(ready[..<due])
        ready.removeFirst(due)
        return taken
    }

    /// Records that the first `accepted` of the due operations were submitted. The others will be tried again.
    mutating func submitted(_ accepted: Int, of due: [UInt64], _ now: NIODeadline) {
        for correlation in due[..<accepted] { starts[Int(correlation)] = pace?.advance() ?? now }
        open += accepted
        if accepted < due.count { ready.insert(contentsOf: due[accepted...], at: 0) }
    }

    /// Records that a submission failed, and drops the operations that were ready to be submitted.
    mutating func stop(_ error: FlotillaError, _ now: NIODeadline) {
        note(error, now)
        ready.removeAll()
    }

    /// Records a finished operation, and frees its correlation ID. The operation is counted only if it finished within
    /// the measurement window, and its latency only if it also started within the window.
    mutating func complete(_ correlation: UInt64, _ now: NIODeadline, _ error: FlotillaError?) {
        open -= 1
        let start = starts[Int(correlation)]
        if let error {
            note(error, now)
        } else if window.contains(now) {
            tally.completed += 1
            if window.contains(start) {
                let latency = UInt64((now - start).nanoseconds / 1_000)
                tally.latencies.record(latency)
                if keepsSamples { tally.samples.add(start, latency) }
            }
        }
        ready.append(correlation)
    }

    /// Whether no operation is in flight and no more will be due.
    func isOver(_ now: NIODeadline) -> Bool { open == 0 && (pace == nil || window.upperBound <= now) }

    private mutating func note(_ error: FlotillaError, _ now: NIODeadline) {
        tally.lastError = error
        if window.contains(now) { tally.errors += 1 }
    }
}
