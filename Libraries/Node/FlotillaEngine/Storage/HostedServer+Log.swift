import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

extension HostedServer: LogOwner {
    package func logChanged() { isPlain = false }

    /// The state machine's estimate of the size of its live data, clamped so that calculations with the value cannot
    /// overflow.
    var estimatedLiveBytes: Int? { call(.statistics) { $0.estimatedLiveBytes }.map { min(max(0, $0), 1 << 60) } }

    /// The approximate number of stored bytes that the member still needs. The value is the state machine's estimate if
    /// there is one, and is otherwise derived from the last snapshot.
    package var liveBytes: Int {
        if let estimatedLiveBytes { return estimatedLiveBytes }
        guard let floor = log.floor else { return 0 }
        let entries = log.segments.fileBytes(endingAfter: .zero, through: core.logTerms.baseIndex)
        return Int(clamping: floor.bytes) + (floor.liveCount > 0 ? entries : 0)
    }

    /// Whether some entries can be released from memory, either now or after they are applied.
    var hasEntriesToRelease: Bool {
        log.lastReleasableEntry(settled: log.flushed, base: core.logTerms.baseIndex) >= table.firstIndex
    }
}
