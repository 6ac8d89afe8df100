import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

extension HostedServer: LogOwner {
    package func logChanged() { isPlain = false }

    /// The state machine's estimate of its live data. The bounds prevent overflows in calculations.
    var estimatedLiveBytes: Int? { machine.estimatedLiveBytes.map { min(max(0, $0), 1 << 60) } }

    /// Approximately how many of its stored bytes the server needs, according to the state machine or else to the last
    /// snapshot.
    package var liveBytes: Int {
        if let estimatedLiveBytes { return estimatedLiveBytes }
        guard let floor = log.floor else { return 0 }
        let entries = log.segments.fileBytes(endingAfter: .zero, through: core.logTerms.baseIndex)
        return Int(clamping: floor.bytes) + (floor.liveCount > 0 ? entries : 0)
    }

    /// Whether some entries can leave memory, now or once they are applied.
    var hasEntriesToRelease: Bool {
        log.lastReleasableEntry(settled: log.flushed, base: core.logTerms.baseIndex) >= table.firstIndex
    }
}
