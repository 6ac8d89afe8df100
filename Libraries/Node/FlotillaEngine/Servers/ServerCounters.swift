import FlotillaWire

/// The counters of one member since its node started. The node's overview reports the counters under the names in
/// `values`.
package struct ServerCounters {
    // The first seven counters change with every command, and must stay first for `HostedServer.memoryOfCommands`.
    package var commands: UInt64 = 0
    var commandBytes: UInt64 = 0
    var appendsSent: UInt64 = 0
    var appendsReceived: UInt64 = 0
    var entriesReceived: UInt64 = 0
    package var entriesApplied: UInt64 = 0
    /// The total time that the member has used on the event loop. `EventLoopLoad` derives the member's share from this
    /// value.
    var loopNanoseconds: UInt64 = 0

    var rejectedCommands: UInt64 = 0
    var busyRejections: UInt64 = 0
    package var skippedCommands: UInt64 = 0
    var queries: UInt64 = 0
    package var consistentQueries: UInt64 = 0
    package var elections: UInt64 = 0
    package var preVotes: UInt64 = 0
    package var leaderChanges: UInt64 = 0
    package var truncations: UInt64 = 0
    package var snapshotsWritten: UInt64 = 0
    package var snapshotsInstalled: UInt64 = 0
    package var segmentsWritten: UInt64 = 0
    package var segmentsRemoved: UInt64 = 0
    package var segmentsRewritten: UInt64 = 0
    package var reclaims: UInt64 = 0
    package var readersGivenUp: UInt64 = 0
    package var appendsHeldBack: UInt64 = 0
    package var entriesFetched: UInt64 = 0
    package var failedReads: UInt64 = 0
    package var entriesRepaired: UInt64 = 0
    package var leadershipsLeft: UInt64 = 0
    package var machineEvents: UInt64 = 0
    package var sessionEvents: UInt64 = 0
    package var droppedSessionEvents: UInt64 = 0
    var auxCommands: UInt64 = 0
    package var differences: UInt64 = 0
    var lostFields: UInt64 = 0

    package var values: [NamedValue] {
        [
            NamedValue("commands_total", commands),
            NamedValue("command_bytes_total", commandBytes),
            NamedValue("rejected_commands_total", rejectedCommands),
            NamedValue("busy_rejections_total", busyRejections),
            NamedValue("skipped_commands_total", skippedCommands),
            NamedValue("queries_total", queries),
            NamedValue("consistent_queries_total", consistentQueries),
            NamedValue("appends_sent_total", appendsSent),
            NamedValue("appends_received_total", appendsReceived),
            NamedValue("entries_received_total", entriesReceived),
            NamedValue("entries_applied_total", entriesApplied),
            NamedValue("elections_total", elections),
            NamedValue("pre_votes_total", preVotes),
            NamedValue("leader_changes_total", leaderChanges),
            NamedValue("truncations_total", truncations),
            NamedValue("snapshots_written_total", snapshotsWritten),
            NamedValue("snapshots_installed_total", snapshotsInstalled),
            NamedValue("segments_written_total", segmentsWritten),
            NamedValue("segments_removed_total", segmentsRemoved),
            NamedValue("entries_read_from_segments_total", entriesFetched),
            NamedValue("failed_reads_total", failedReads),
            NamedValue("entries_repaired_total", entriesRepaired),
            NamedValue("segments_rewritten_total", segmentsRewritten),
            NamedValue("leaderships_left_for_disk_total", leadershipsLeft),
            NamedValue("machine_events_total", machineEvents),
            NamedValue("session_events_total", sessionEvents),
            NamedValue("dropped_session_events_total", droppedSessionEvents),
            NamedValue("aux_commands_total", auxCommands),
            NamedValue(.differencesTotal, differences),
            NamedValue("reclaims_total", reclaims),
            NamedValue("log_readers_given_up_total", readersGivenUp),
            NamedValue("appends_held_back_total", appendsHeldBack),
            NamedValue("unknown_fields_total", lostFields),
        ]
    }
}
