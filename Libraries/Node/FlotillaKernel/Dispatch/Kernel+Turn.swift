import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The steps of the event loop in which both the engine and the fleet have a part.
extension Kernel {
    /// Handles the deadlines that have expired, and runs the periodic checks if they are due.
    package func advance() {
        engine.advance()
        if engine.isHousekeepingDue { doHousekeeping() }
    }

    /// Reports the records that the write-ahead log has made durable, and the status of the log.
    package func walCompleted(_ notices: [DurableNotice], status: WALStatus) {
        engine.note(status)
        if status.diskFull { discarded.tidy(by: now + .seconds(1)) }
        if !durableWaiters.isEmpty { checkDurableChanges() }
        engine.recordsAreDurable(notices)
    }

    /// Halts the member whose job has run for longer than `machineCallLimit`, and restarts it if the job was a query.
    package func machineJobIsOverdue(_ job: MachineJob) {
        guard engine.haltMember(overdueIn: job) else { return }
        restartAfterEndlessQueries()
        resumeRestartingMembers()
    }

    /// Performs the work that the events of this turn have caused. The owner must then process the engine's `output`,
    /// and call `drainEvents`.
    ///
    /// - Returns: Whether work remains, so that the owner must start another turn without waiting for an event.
    package func endTurn() -> Bool {
        engine.endTurn {
            if hasOpenRestores { continueRestores() }
        } exchange: {
            if rosterBook.hasNews { publishRoster() }
            if !inquiries.unsent.isEmpty { sendInquiries() }
            if hasCatalogueBatch { sendCatalogueBatch() }
            if !messagesToSelf.isEmpty { receiveMessagesToSelf() }
        } hasMore: {
            rosterBook.hasNews || !inquiries.unsent.isEmpty || hasCatalogueBatch || !messagesToSelf.isEmpty
        }
    }
}
