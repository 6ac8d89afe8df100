# Recording rules and alerts for Flotilla. See docs/operate/monitoring.md.
#
# Severities:
#   critical  Requests fail, data is at risk, or the state of a fleet is unknown.
#   warning   The fleet works, but is degraded or close to a limit.
#   info      The configuration is unsafe.
#
# When you change a rule:
# - Aggregate with `without` and join with `ignoring`, so that the target's labels keep fleets and exporters apart.
# - Keep a range well below `for`, because a brief event keeps the condition true for the whole range. For a range of one
#   minute, use `offset 1m`, which unlike rate() also works with a scrape interval of one minute.
# - Update the rule's case in Tests/scripts/monitoring-test, and its entry in the runbook.
groups:
  - name: flotilla-recording
    rules:
      - record: node:flotilla_commands:rate1m
        expr: rate(flotilla_commands_total[1m])
      - record: node:flotilla_consistent_queries:rate1m
        expr: rate(flotilla_consistent_queries_total[1m])
      - record: node:flotilla_wal_written_bytes:rate1m
        expr: rate(flotilla_wal_written_bytes_total[1m])
      - record: node:flotilla_elections:increase5m
        expr: increase(flotilla_elections_total[5m])
      - record: node:flotilla_commit_latency_seconds:p50
        expr: histogram_quantile(0.5, rate(flotilla_commit_latency_seconds_bucket[1m]))
      - record: node:flotilla_commit_latency_seconds:p99
        expr: histogram_quantile(0.99, rate(flotilla_commit_latency_seconds_bucket[1m]))
      - record: fleet:flotilla_commit_latency_seconds:p99
        expr: histogram_quantile(0.99, sum without (node) (rate(flotilla_commit_latency_seconds_bucket[1m])))

  - name: flotilla-clusters
    rules:
      - alert: FlotillaClusterWithoutLeader
        expr: flotilla_clusters_without_leader > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaclusterwithoutleader
          summary: "{{ $value }} clusters have no leader"
          description: >-
            For 30 seconds, at least one cluster has had no leader, so its commands and linearizable queries fail. Start
            the nodes that are down (flotilla_up), or repair the network between the nodes (flotilla_peer_up).
      # The excluded codes have other alerts: FlotillaNodeDown (unreachable, incomplete), FlotillaCatalogueUnreachable
      # (incomplete), FlotillaNodeCameBackEmpty, FlotillaClusterWithoutLeader and FlotillaClusterLost.
      - alert: FlotillaClientsFail
        expr: flotilla_problems{severity="failure", code!~"unreachable|incomplete|candidate_disk|no_leader|cluster_lost"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaclientsfail
          summary: "Clients fail because of {{ $labels.code }}"
          description: >-
            For 1 minute, clusters have been unable to accept writes, or nodes have refused new clients. `flotilla
            health` names the clusters and nodes.
      - alert: FlotillaServerHalted
        expr: flotilla_servers_in_state{state="halted"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaserverhalted
          summary: "{{ $value }} members on {{ $labels.node }} are halted"
          description: >-
            For 1 minute, the node has had members that vote but do not apply commands. `flotilla node status NODE`
            shows the cause.
      # Every node with a member of the cluster counts the same divergence.
      - alert: FlotillaMembersDiffer
        expr: max without (node) (increase(flotilla_differences_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillamembersdiffer
          summary: "Members of a cluster have diverged"
          description: >-
            Within the last hour, members applied the same commands but produced different results. The cause is faulty
            RAM or a state machine that is not deterministic. The nodes' logs name the cluster and the members.
      - alert: FlotillaSnapshotFailing
        expr: flotilla_failing_snapshots > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillasnapshotfailing
          summary: "{{ $value }} members on {{ $labels.node }} cannot write a snapshot"
          description: >-
            For 5 minutes, snapshots have failed, so Raft logs are growing and the archiver receives no new snapshots.
            `flotilla node status NODE` shows the cause.
      - alert: FlotillaServerLost
        expr: flotilla_lost_servers > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaserverlost
          summary: "{{ $value }} members on {{ $labels.node }} are out of service with corrupted files"
          description: >-
            For 5 minutes, the node has had members in the lost state, which leaders normally replace within seconds.
            Check that the clusters have leaders and that the node has free disk space.
      - alert: FlotillaNodeCameBackEmpty
        expr: max without (node) (flotilla_peer_missing_members) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillanodecamebackempty
          summary: "Node {{ $labels.peer }} started with an empty data directory"
          description: >-
            For 1 minute, members have been missing on the node. Check that its volume is mounted. If the data is
            permanently lost, run `flotilla node rebuild NODE`. Keep all other nodes running.
      - alert: FlotillaClusterLost
        expr: max without (node) (flotilla_catalogue_names) - flotilla_clusters > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaclusterlost
          summary: "{{ $value }} clusters have no member on any reachable node"
          description: >-
            For 5 minutes, the catalogue has listed more clusters than the nodes report. Start stopped nodes and mount
            missing volumes. If `flotilla cluster list` still reports a cluster as lost, restore the cluster from a
            backup.
      # FlotillaClusterLost cannot fire in this case, because the catalogue is lost too. Deleting the last cluster leaves a
      # deletion record, and a node that is down may still hold clusters. The exporter may have been replaced as well.
      - alert: FlotillaAllClustersLost
        expr: >-
          flotilla_clusters == 0
          and min without (node) (flotilla_up) == 1
          and max without (node) (flotilla_deletions) == 0
          and ignoring (instance, pod) max_over_time(flotilla_clusters[1d]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaallclusterslost
          summary: "All nodes respond to the exporter {{ $labels.instance }}, but all clusters have disappeared"
          description: >-
            For 1 minute, the nodes have had no clusters and no record of a deletion, although the fleet had clusters
            within the last day. Check that the nodes' volumes are mounted. If the data is permanently lost, restore the
            fleet from a backup.
      - alert: FlotillaDuplicateName
        expr: flotilla_duplicate_names > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladuplicatename
          summary: "{{ $value }} clusters on {{ $labels.node }} share their name with another cluster"
          description: >-
            For 1 minute, different clusters have had the same name, so new clients fail with ambiguous_name. `flotilla
            cluster list` shows the cluster IDs.
      - alert: FlotillaClusterShort
        expr: flotilla_clusters_short > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaclustershort
          summary: "{{ $value }} clusters are under-replicated"
          description: >-
            For 15 minutes, at least one cluster has had fewer voters than its target size. `flotilla cluster list`
            shows the reason.
      - alert: FlotillaCatalogueUnreachable
        expr: flotilla_catalogue_unreachable > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacatalogueunreachable
          summary: "Node {{ $labels.node }} cannot reach the leader of the catalogue"
          description: >-
            For 5 minutes, the node has been unable to create clusters. Existing clusters are not affected. Start
            stopped nodes, and rebuild or retire nodes that have lost their data.
      - alert: FlotillaLeadersUnsteady
        expr: sum without (node) (rate(flotilla_elections_total[3m])) * 3600 / (flotilla_clusters > 0) > 18
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaleadersunsteady
          summary: "Clusters hold elections too often"
          description: >-
            For 10 minutes, the election rate, averaged over 3 minutes, has exceeded 18 per cluster per hour. The rate
            is now {{ $value | humanize }}. Check the nodes' fsync latency, CPU usage and network.
      - alert: FlotillaReplicationLag
        expr: flotilla_replication_lag_entries > 8192
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillareplicationlag
          summary: "A follower on {{ $labels.node }} lags its leader by {{ $value }} entries"
          description: >-
            For 5 minutes, the replication lag has exceeded 8,192 entries. Check the node's disk and network. `flotilla
            node status NODE` names the follower.
      - alert: FlotillaApplyLag
        expr: flotilla_apply_lag_entries > 8192
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaapplylag
          summary: "A member on {{ $labels.node }} has {{ $value }} committed entries to apply"
          description: >-
            For 5 minutes, the backlog has exceeded 8,192 entries, so local queries return stale results. Check the
            node's CPU usage and state machine versions.
      - alert: FlotillaLinkFull
        expr: flotilla_peer_queued_bytes > 4194304
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillalinkfull
          summary: "{{ $value | humanize1024 }}B are queued from {{ $labels.node }} to {{ $labels.peer }}"
          description: >-
            For 5 minutes, the send queue has exceeded 4 MiB. Unless the peer is catching up after downtime, reduce the
            write rate or add bandwidth.
      - alert: FlotillaEventLoopSlow
        expr: flotilla_event_loop_delay_seconds > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaeventloopslow
          summary: "The event loop of {{ $labels.node }} is delayed by up to {{ $value | humanizeDuration }}"
          description: >-
            For 5 minutes, the node has had recurring delays above 100 ms, which affect all its clusters.
            flotilla_event_loop_ratio shows the busiest clusters. If no cluster dominates, add CPU capacity.
      - alert: FlotillaSlowMachine
        expr: flotilla_slow_machine_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaslowmachine
          summary: "The state machine of {{ $labels.cluster }} takes {{ $value | humanizeDuration }} per command on {{ $labels.node }}"
          description: >-
            For 5 minutes, the state machine has used more than 10% of the event loop's time, which delays other
            clusters. Make the state machine faster, or give the cluster dedicated nodes.
      - alert: FlotillaTreeFilling
        expr: max without (node) (flotilla_tree_used_ratio) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillatreefilling
          summary: "The tree {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its size limit"
          description: >-
            For 5 minutes, the tree has used more than 90% of max-bytes. A full tree rejects puts. Delete keys, compact
            the history or increase the limit.
      - alert: FlotillaQueueFilling
        expr: max without (node) (flotilla_queue_used_ratio) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaqueuefilling
          summary: "The queue {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its limits"
          description: >-
            For 5 minutes, the queue has used more than 80% of messages-max or bytes-max. A full queue rejects new
            messages. Add workers, delete dead letters or increase the limit.
      - alert: FlotillaQueueUnattended
        expr: max without (node) (flotilla_queue_unattended_seconds) > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaqueueunattended
          summary: "The queue {{ $labels.cluster }} has delivered no message for {{ $value | humanizeDuration }}"
          description: >-
            For 35 minutes, the queue has had ready messages, and no worker has received any. Start a worker, or check
            whether the workers are stuck.
      - alert: FlotillaTriggerBehind
        expr: max without (node) (flotilla_tree_compacted_triggers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillatriggerbehind
          summary: "{{ $value }} triggers of {{ $labels.cluster }} need history that was compacted"
          description: >-
            For 5 minutes, the triggers have been unable to continue, and they may have missed changes. Check that a
            process runs the triggers, and reset them.
      - alert: FlotillaCommandsRefused
        expr: (flotilla_busy_rejections_total - flotilla_busy_rejections_total offset 1m) / 60 > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacommandsrefused
          summary: "Node {{ $labels.node }} rejects {{ $value | humanize }} commands per second"
          description: >-
            In each of the last 5 minutes, the node rejected commands with busy or no_room. Check for a full or slow
            disk. Otherwise, reduce the load or increase the limit that was reached.

  - name: flotilla-nodes
    rules:
      # FlotillaClusterWithoutLeader cannot fire in this case, because only nodes report clusters.
      - alert: FlotillaAllNodesDown
        expr: max without (node) (flotilla_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaallnodesdown
          summary: "No node responds to the exporter {{ $labels.instance }}"
          description: >-
            For 30 seconds, the exporter has not reached any node. Either the whole fleet is down, or the exporter
            cannot connect. The exporter's log gives the cause for each node.
      - alert: FlotillaNodeDown
        expr: flotilla_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillanodedown
          summary: "Node {{ $labels.node }} does not respond"
          description: >-
            For 1 minute, the exporter has not reached the node. Read the end of the node's log, and start the node.
      # A node's incarnation also counts the starts between two scrapes. It returns to 1 with a new data directory.
      - alert: FlotillaRestartLoop
        expr: >-
          last_over_time(flotilla_node_incarnation[30m]) - min_over_time(flotilla_node_incarnation[30m]) > 2
          or changes(process_start_time_seconds{job=~"flotilla-(exporter|archiver|etcd|sqs)"}[30m]) > 2
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillarestartloop
          summary: >-
            {{ with $labels.node }}Node {{ . }}{{ else }}{{ $labels.job }} at {{ $labels.instance }}{{ end }} keeps
            restarting
          description: >-
            Within the last 30 minutes, the process restarted at least {{ $value }} times. Read its log just before each
            start, and check whether it was killed for lack of memory.
      - alert: FlotillaConnectionsFilling
        expr: flotilla_connections / flotilla_max_connections > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaconnectionsfilling
          summary: "Node {{ $labels.node }} uses {{ $value | humanizePercentage }} of its connection limit"
          description: >-
            For 2 minutes, the node has used more than 80% of its connections. At the limit, it refuses new clients.
            Look for an application that leaks connections, or increase the limit.
      - alert: FlotillaNodesApart
        expr: >-
          flotilla_peer_up == 0
          and ignoring (peer) flotilla_up == 1
          and ignoring (node) label_replace(flotilla_up == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillanodesapart
          summary: "Node {{ $labels.node }} cannot reach {{ $labels.peer }}, although both are running"
          description: >-
            For 1 minute, the two nodes have been disconnected. Check the network, the firewalls and the advertise
            setting of {{ $labels.peer }}.
      - alert: FlotillaDiskFull
        expr: flotilla_wal_disk_full > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladiskfull
          summary: "The write-ahead log disk of {{ $labels.node }} is full"
          description: >-
            For 10 seconds, the node has been unable to write its write-ahead log. Free disk space, and the node resumes
            automatically. Never delete files in the wal or servers directories.
      - alert: FlotillaDataDiskFull
        expr: max_over_time(flotilla_data_disk_full[1m]) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladatadiskfull
          summary: "The data disk of {{ $labels.node }} is full"
          description: >-
            Within the last 2 minutes, the node had no disk space for a segment or snapshot. Free disk space, and the
            node resumes automatically. Never delete files in the wal or servers directories.
      - alert: FlotillaOutOfRoom
        expr: flotilla_out_of_room > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaoutofroom
          summary: "Node {{ $labels.node }} has no memory or disk space for commands"
          description: >-
            For 1 minute, the node has been unable to accept commands. Clusters that need the node for a majority return
            busy. The node's log names the limit that was reached.
      - alert: FlotillaMemoryFilling
        expr: >-
          flotilla_resident_memory_bytes / (flotilla_memory_limit_bytes > 0) > 0.8
          or (flotilla_state_bytes - flotilla_history_bytes) / (flotilla_state_max_bytes > 0) > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillamemoryfilling
          summary: "Node {{ $labels.node }} uses {{ $value | humanizePercentage }} of a memory limit"
          description: >-
            For 2 minutes, resident memory or in-memory data has exceeded 80% of its limit. Delete data or add memory.
            The status page shows the largest clusters.
      - alert: FlotillaGrowthRefused
        expr: flotilla_growth_refused == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillagrowthrefused
          summary: "Node {{ $labels.node }} rejects commands that add data"
          description: >-
            For 1 minute, the node has had too little memory or disk space for more data. Reads and deletes still work.
            The node's log names the limit that was reached.
      - alert: FlotillaDiskFilling
        expr: >-
          flotilla_disk_free_bytes / flotilla_disk_bytes < 0.15
          or (flotilla_disk_free_bytes < 1.5 * flotilla_disk_reserve_bytes) / flotilla_disk_bytes
          or flotilla_wal_disk_free_bytes / flotilla_wal_disk_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotilladiskfilling
          summary: "Only {{ $value | humanizePercentage }} of a disk of {{ $labels.node }} is free"
          description: >-
            For 5 minutes, free space has been below 15% of the disk or below 1.5 times the disk reserve. Delete data or
            enlarge the disk. The status page shows the largest clusters.
      - alert: FlotillaReaderTooSlow
        expr: increase(flotilla_log_readers_given_up_total[15m]) > 1.5
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillareadertooslow
          summary: "A member or archiver cannot keep up with a cluster on {{ $labels.node }}"
          description: >-
            Within the last 15 minutes, the node repeatedly compacted log entries that a reader still needed. The node's
            log names the cluster and the reader.
      - alert: FlotillaLogLimitReached
        expr: flotilla_wal_limit_reached > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaloglimitreached
          summary: "The write-ahead log of {{ $labels.node }} has reached its size limit"
          description: >-
            For 10 seconds, the write-ahead log has been at wal-max-total-bytes, so commands fail with busy. Check
            whether the data disk is full or slow. If the disk is healthy, increase the limit.
      # Nodes of release 0.4 have no histogram. Their gauge of the last fsync is current only while they write.
      - alert: FlotillaSlowDisk
        expr: >-
          (flotilla_wal_sync_seconds_sum - flotilla_wal_sync_seconds_sum offset 1m)
          / (flotilla_wal_sync_seconds_count - flotilla_wal_sync_seconds_count offset 1m > 0) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaslowdisk
          summary: "An fsync on {{ $labels.node }} takes {{ $value | humanizeDuration }} on average"
          description: >-
            In each of the last 5 minutes, the average fsync of the write-ahead log took more than 50 ms. Check for
            competing I/O, volume limits and the discard mount option.
      - alert: FlotillaLeadersLeaveDisk
        expr: increase(flotilla_leaderships_left_for_disk_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaleadersleavedisk
          summary: "Node {{ $labels.node }} transferred leadership because of its disk"
          description: >-
            Within the last 10 minutes, the disk was stalled or full, so the node transferred leadership to other nodes.
            Check free disk space, dmesg and smartctl.
      - alert: FlotillaDiskSpoilsData
        expr: increase(flotilla_failed_reads_total[1h]) > 0 or increase(flotilla_entries_repaired_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotilladiskspoilsdata
          summary: "Node {{ $labels.node }} found corrupted data or read errors"
          description: >-
            Within the last hour, a read failed or a corrupted entry was repaired from another member. Check dmesg and
            smartctl, and replace the disk.

  - name: flotilla-security
    rules:
      - alert: FlotillaCertificateExpires
        expr: >-
          flotilla_certificate_expiry_timestamp_seconds > 0
          and flotilla_certificate_expiry_timestamp_seconds < time() + 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacertificateexpires
          summary: "The certificate of {{ $labels.node }} has expired or expires within 14 days"
          description: >-
            For 1 minute, the node's certificate chain has had less than 14 days of validity left. After the expiry, new
            connections fail. Install renewed certificates; the node loads them without a restart.
      - alert: FlotillaUnprotected
        expr: flotilla_unprotected > 0
        for: 1h
        labels: {severity: info}
        annotations:
          runbook: docs/runbook.md#flotillaunprotected
          summary: "Node {{ $labels.node }} gives full access without a certificate"
          description: >-
            For 1 hour, anyone who can connect to the node has been able to read, modify and delete all clusters. Enable
            TLS (certs-dir), or restrict access to the port.

  - name: flotilla-archive
    rules:
      - alert: FlotillaArchiveTooOld
        expr: flotilla_archiver_oldest_snapshot_age_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivetooold
          summary: "An archived snapshot was last up to date {{ $value | humanizeDuration }} ago"
          description: >-
            For 5 minutes, the age of a cluster's archived snapshot has exceeded 1 hour. `flotilla-archiver list`
            identifies the cluster, and the archiver's log gives the cause.
      - alert: FlotillaArchiveLogBehind
        expr: flotilla_archiver_oldest_log_age_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivelogbehind
          summary: "An archived Raft log was last up to date {{ $value | humanizeDuration }} ago"
          description: >-
            For 5 minutes, the age of a cluster's archived log has exceeded 300 seconds. `flotilla-archiver list`
            identifies the cluster, and the archiver's log gives the cause.
      # The second condition covers a gap that the archiver found before its first scrape.
      - alert: FlotillaArchiveGap
        expr: >-
          increase(flotilla_archiver_log_gaps_total[1h]) > 0
          or (flotilla_archiver_log_gaps_total > 0 unless last_over_time(flotilla_archiver_log_gaps_total[1d] offset 1h))
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivegap
          summary: "Log entries were compacted before they were archived"
          description: >-
            Within the last hour, the archiver reported a new gap. You cannot restore to a point inside a gap.
            `flotilla-archiver verify` lists all gaps.
      - alert: FlotillaRestoreWindowShort
        expr: >-
          increase(flotilla_archiver_window_shortenings_total[1h]) > 0
          or (flotilla_archiver_window_shortenings_total > 0
          unless last_over_time(flotilla_archiver_window_shortenings_total[1d] offset 1h))
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillarestorewindowshort
          summary: "The archive keeps less history than keep-days asks for"
          description: >-
            Within the last hour, the archiver deleted backups early, because the archive used more than half of the
            available disk space. Enlarge the disk, or lower keep-days.
      - alert: FlotillaArchiveClusterMissing
        expr: flotilla_archiver_missing_clusters > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiveclustermissing
          summary: "{{ $value }} clusters in the archiver's settings are not running"
          description: >-
            For 10 minutes, a name in the clusters setting has matched no running cluster. The archiver's log gives the
            name. Start the cluster or correct the setting.
      - alert: FlotillaArchiveFileMissing
        expr: flotilla_archiver_file_missing > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaarchivefilemissing
          summary: "The archive's database file was deleted or replaced"
          description: >-
            For 1 minute, the archiver has been unable to make backups. Read the runbook before you restart the
            archiver, because its open files may be the only copy of your backups.
      - alert: FlotillaArchiveDiskFilling
        expr: flotilla_archiver_disk_free_bytes / flotilla_archiver_disk_bytes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivediskfilling
          summary: "Only {{ $value | humanizePercentage }} of the archive's disk is free"
          description: >-
            For 15 minutes, free space has been below 10% of the disk. Enlarge the disk, or retain fewer backups.
      - alert: FlotillaArchiveDiskFull
        expr: increase(flotilla_archiver_disk_full_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaarchivediskfull
          summary: "The archiver ran out of disk space"
          description: >-
            Within the last 10 minutes, a backup failed for lack of disk space. Free disk space, or run
            `flotilla-archiver prune`, which works on a full disk.
      - alert: FlotillaArchiveCopyLate
        expr: flotilla_archiver_copy_wait_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivecopylate
          summary: "An off-site copy has been pending for {{ $value | humanizeDuration }}"
          description: >-
            For 5 minutes, the oldest pending copy has been more than 1 hour old. The archiver's log shows whether
            copy-command hangs, fails or is too slow.
      - alert: FlotillaArchiverMissesNodes
        expr: flotilla_archiver_silent_nodes > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivermissesnodes
          summary: "{{ $value }} nodes do not respond to the archiver"
          description: >-
            For 30 minutes, at least one node has been unreachable. Clusters that run only on unreachable nodes are not
            backed up. The archiver's log names the nodes.
      - alert: FlotillaArchiverFailing
        expr: increase(flotilla_archiver_failures_total[3m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiverfailing
          summary: "The archiver keeps failing"
          description: >-
            For 15 minutes, no 3 minutes have passed without a failed attempt to archive or copy. The archiver's log
            gives the cluster and the cause. Existing backups are intact.

  - name: flotilla-etcd
    rules:
      - alert: FlotillaEtcdCallsFail
        expr: >-
          sum without (code) (flotilla_etcd_calls_total{code=~"4|8|13|14"} - flotilla_etcd_calls_total offset 1m > 0)
          / sum without (code) (flotilla_etcd_calls_total - flotilla_etcd_calls_total offset 1m > 0) > 0.05
        for: 3m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaetcdcallsfail
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.cluster }} fail on {{ $labels.instance }}"
          description: >-
            In each of the last 3 minutes, more than 5% of the calls timed out or failed with a server error. The code
            label of flotilla_etcd_calls_total gives the gRPC status.

  - name: flotilla-sqs
    rules:
      - alert: FlotillaSqsRequestsFail
        expr: >-
          sum without (code) (flotilla_sqs_requests_total{code=~"5.."} - flotilla_sqs_requests_total offset 1m > 0)
          / sum without (code) (flotilla_sqs_requests_total - flotilla_sqs_requests_total offset 1m > 0) > 0.05
        for: 3m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillasqsrequestsfail
          summary: "{{ $value | humanizePercentage }} of the SQS requests fail on {{ $labels.instance }}"
          description: >-
            In each of the last 3 minutes, more than 5% of the requests failed with a server error. The gateway's log
            gives the cause.

  - name: flotilla-watchers
    rules:
      # Like `up`, but a target that disappears from service discovery has the value 0 for a day, unless a working target
      # has replaced it. A replacement has the same labels except for `instance` and `pod`, and may add the label `fleet`.
      # The rule reads its previous result, so that a replaced target does not return when its replacement fails. Without a
      # previous result, as after a long restart of Prometheus, the rule starts from all targets of the last day.
      - record: instance:flotilla_service:up
        expr: |-
          up{job=~"flotilla-(exporter|archiver|etcd|sqs)"}
          or 0 * (
            last_over_time(up{job=~"flotilla-(exporter|archiver|etcd|sqs)"}[1d]) and instance:flotilla_service:up
            or last_over_time(up{job=~"flotilla-(exporter|archiver|etcd|sqs)"}[1d])
              unless ignoring (instance, pod) instance:flotilla_service:up
          )
          unless ignoring (instance, pod) up{job=~"flotilla-(exporter|archiver|etcd|sqs)"} == 1
          unless ignoring (instance, pod) sum without (fleet) (up{job=~"flotilla-(exporter|archiver|etcd|sqs)"} == 1)
      - alert: FlotillaExporterDown
        expr: >-
          instance:flotilla_service:up{job="flotilla-exporter"} == 0
          or absent(instance:flotilla_service:up{job="flotilla-exporter"})
          or (group by (fleet) (up{job=~"flotilla-(exporter|archiver|etcd|sqs)", fleet!=""})
          unless on (fleet) instance:flotilla_service:up{job="flotilla-exporter"})
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaexporterdown
          summary: "The exporter{{ with $labels.instance }} {{ . }}{{ end }} is unreachable"
          description: >-
            For 1 minute, Prometheus has been unable to scrape or discover the exporter. Without an exporter, no alert
            about nodes can fire, so the whole fleet may be down. Run `flotilla health`, and then start the exporter.
      - alert: FlotillaMetricsMissing
        expr: up{job="flotilla-exporter"} == 1 unless ignoring (node) flotilla_up
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillametricsmissing
          summary: "The target {{ $labels.instance }} delivers no metrics about nodes"
          description: >-
            For 1 minute, scrapes have succeeded without the metric flotilla_up, so an outage would go unnoticed. Check
            that the target is an exporter, and that Prometheus does not drop its metrics.
      - alert: FlotillaArchiverDown
        expr: >-
          instance:flotilla_service:up{job="flotilla-archiver"} == 0
          or absent(instance:flotilla_service:up{job="flotilla-archiver"})
          or (group by (fleet) (up{job=~"flotilla-(exporter|archiver|etcd|sqs)", fleet!=""})
          unless on (fleet) instance:flotilla_service:up{job="flotilla-archiver"})
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiverdown
          summary: "The archiver{{ with $labels.instance }} {{ . }}{{ end }} is unreachable"
          description: >-
            For 5 minutes, Prometheus has been unable to scrape or discover the archiver, so backups have probably
            stopped. Read the archiver's log, and start the archiver.
      - alert: FlotillaEtcdDown
        expr: instance:flotilla_service:up{job="flotilla-etcd"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaetcddown
          summary: "The etcd gateway{{ with $labels.instance }} {{ . }}{{ end }} is unreachable"
          description: >-
            For 1 minute, Prometheus has been unable to scrape or discover the gateway. Clients that have no other
            gateway cannot work. Read the gateway's log, and start the gateway.
      - alert: FlotillaSqsDown
        expr: instance:flotilla_service:up{job="flotilla-sqs"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillasqsdown
          summary: "The SQS gateway{{ with $labels.instance }} {{ . }}{{ end }} is unreachable"
          description: >-
            For 1 minute, Prometheus has been unable to scrape or discover the gateway. Clients that have no other
            gateway cannot work. Read the gateway's log, and start the gateway.
