# What is worth knowing of a fleet beforehand, and what somebody should be told. flotilla.rules.test.yml tests it:
# promtool test rules ops/prometheus/flotilla.rules.test.yml
#
# critical: commands or consistent reads are refused, or what was acknowledged hangs on fewer copies than it should and
# does not mend by itself. warning: it still works, and will not for long or not well. info: it works, and
# is open to mistakes or to others. The annotation runbook names the alert's
# entry in the runbook of this repository, and of the package (/usr/share/doc/flotilla).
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
        expr: histogram_quantile(0.99, sum by (le) (rate(flotilla_commit_latency_seconds_bucket[1m])))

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
            Their commands and consistent queries are refused. A leader needs a majority of a cluster's members: see which
            nodes are down (flotilla_up) or can't reach each other (flotilla_peer_up) and bring them back. While all are
            up, ask `flotilla --cluster NAME member list` and `flotilla overview` for halted and lost members. Only when a
            majority is lost for good: `flotilla server shrink`. It may lose acknowledged writes, and the missing disks
            must never start again.
      - alert: FlotillaServerHalted
        expr: flotilla_servers_in_state{state="halted"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaserverhalted
          summary: "{{ $value }} servers on {{ $labels.node }} are halted"
          description: >-
            A halted server votes, but applies nothing. `flotilla overview --node {{ $labels.node }}` says why. If it is
            damaged, its leader replaces it: see that the cluster has a leader, and that the other members are up and write.
            If its machine failed, or the node does not have it: bring a version that works to the node, then `flotilla
            server restart CLUSTER@{{ $labels.node }} --retry-apply`.
      # All nodes with members of the cluster count it.
      - alert: FlotillaMembersDiffer
        expr: max(increase(flotilla_differences_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillamembersdiffer
          summary: "Members of a cluster have come to different results"
          description: >-
            They have applied the same commands with the same program, and reply differently or have different states. Either
            memory has changed by itself or the machine is not deterministic. The notes in `flotilla overview` and the logs of the
            nodes name the cluster, the members and the entries. Where a majority agrees, the others are halted and replaced
            (halt-differing): test the memory of their nodes. Where none does, nobody knows who is right: see that the machine reads
            no clock and shows no order of a dictionary.
      - alert: FlotillaServerLost
        expr: flotilla_lost_servers > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaserverlost
          summary: "{{ $value }} servers on {{ $labels.node }} are lost"
          description: >-
            They can't know any more what they have promised, and don't vote. The leaders of their clusters replace them
            within seconds; these have not been replaced for five minutes. `flotilla overview --node {{ $labels.node }}`
            says which they are; see that their clusters have leaders, and that the disk of the node has room. Before the
            node is started again, look at its files with `flotilla doctor`.
      - alert: FlotillaNodeCameBackEmpty
        expr: max by (peer) (flotilla_peer_missing_members) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillanodecamebackempty
          summary: "{{ $labels.peer }} came back with an empty data directory"
          description: >-
            {{ $value }} clusters miss a member there. If its disk is not mounted, mount it and start the node again. If the disk
            is gone, its members are replaced after ten minutes, or at once after `flotilla node rebuild {{ $labels.peer }}`.
            While several nodes are empty nothing is replaced: mount the right disks first. Stop no other node until this is over.
      # Clusters that all have one member don't count: each node may have a store of its own.
      - alert: FlotillaClusterLost
        expr: max without (node) (flotilla_catalogue_names) - flotilla_clusters > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaclusterlost
          summary: "{{ $value }} clusters have no member on any node that answers"
          description: >-
            Their clients get unreachable. Start their nodes, mount their disks, or restore them. `flotilla cluster list`
            names them once all nodes answer.
      - alert: FlotillaDuplicateName
        expr: flotilla_duplicate_names > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladuplicatename
          summary: "{{ $value }} clusters on {{ $labels.node }} share their name with another cluster"
          description: >-
            Clients may write to different clusters under one name, and new clients fail with ambiguous_name. Nothing is merged
            or stopped. `flotilla cluster list` names the identities. Look at each cluster with --id, copy what you need, and
            delete the other one: `flotilla cluster delete NAME --id ID`.
      - alert: FlotillaClusterShort
        expr: flotilla_clusters_short > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaclustershort
          summary: "{{ $value }} clusters have fewer voters than they should"
          description: >-
            They survive fewer failures than was asked for. `flotilla cluster list` says what each waits for.
      - alert: FlotillaCatalogueUnreachable
        expr: flotilla_catalogue_unreachable > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacatalogueunreachable
          summary: "{{ $labels.node }} reaches no leader of the catalogue of names"
          description: >-
            Existing clusters work, but programs can't create new ones there. Start the nodes that are down, or rebuild or
            forget those whose disks are gone.
      - alert: FlotillaLeadersUnsteady
        expr: sum(increase(flotilla_elections_total[10m])) / (max(flotilla_clusters) > 0) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaleadersunsteady
          summary: "Each cluster elected {{ $value | humanize }} times in ten minutes"
          description: >-
            Elections belong to starts and ends of nodes. So many come from nodes that don't answer in time: look at the
            time that syncs of the log take, at the processors of the nodes and at the network between them.
      - alert: FlotillaReplicationLag
        expr: flotilla_replication_lag_entries > 8192
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillareplicationlag
          summary: "A follower on {{ $labels.node }} is {{ $value }} entries behind its leader"
          description: >-
            More than the log keeps before a snapshot (log-tail-entries), so the follower may need a whole snapshot. See
            whether its node is up, its disk as fast as the others' and its network free; `flotilla overview --node
            {{ $labels.node }}` names the member.
      - alert: FlotillaApplyLag
        expr: flotilla_apply_lag_entries > 8192
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaapplylag
          summary: "A server on {{ $labels.node }} has {{ $value }} committed entries to apply"
          description: >-
            Its machine is slower than its log, or waits for a version that not all members have (machine-upgrade). What
            it answers locally is old, and it needs memory for the entries. Look at the processor of the node, and with
            `flotilla overview --node {{ $labels.node }}` at the version of the machine.
      - alert: FlotillaLinkFull
        expr: flotilla_peer_queued_bytes > 4194304
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillalinkfull
          summary: "{{ $value | humanize1024 }}B wait to be sent from {{ $labels.node }} to {{ $labels.peer }}"
          description: >-
            The clusters write more than the link carries, or the peer is catching up. Busy clusters are slow, and the
            peer's members are behind. Write less, spread the leaders, or get a faster link.
      - alert: FlotillaEventLoopSlow
        expr: flotilla_event_loop_delay_seconds > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaeventloopslow
          summary: "Work on {{ $labels.node }} waits up to {{ $value | humanizeDuration }} for the event loop"
          description: >-
            All clusters of the node wait that long. flotilla_event_loop_ratio names those that take the time. If none
            does, the host lacks processor time.
      - alert: FlotillaSlowMachine
        expr: flotilla_slow_machine_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaslowmachine
          summary: "The machine of {{ $labels.cluster }} takes {{ $value | humanizeDuration }} for a command on {{ $labels.node }}"
          description: >-
            It uses more than a tenth of the node's time, and the other clusters of the node wait for it. Make the machine
            faster, or move the cluster to nodes of its own.
      - alert: FlotillaTreeFilling
        expr: max by (cluster) (flotilla_tree_used_ratio) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillatreefilling
          summary: "The tree {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its max-bytes"
          description: At the limit it refuses puts. Delete keys, or compact its history.
      - alert: FlotillaTriggerBehind
        expr: max by (cluster) (flotilla_tree_compacted_triggers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillatriggerbehind
          summary: "{{ $value }} triggers of {{ $labels.cluster }} have fallen behind its history"
          description: They may have missed changes. Check whether any process runs them.
      - alert: FlotillaCommandsRefused
        expr: rate(flotilla_busy_rejections_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacommandsrefused
          summary: "{{ $labels.node }} refuses {{ $value | humanize }} commands a second as busy"
          description: >-
            A bound is reached: the log (wal-max-total-bytes), the entries in memory (memory-table-max-bytes) or the
            sessions of a cluster (sessions-per-cluster). If no alert of its disk says why, send less, or raise the bound.

  - name: flotilla-nodes
    rules:
      # Nobody is left then who could say that clusters have no leader.
      - alert: FlotillaAllNodesDown
        expr: max(flotilla_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaallnodesdown
          summary: "No node answers"
          description: >-
            Everything is refused. Look for what the nodes have in common: the network between them and the exporter, the
            machines, a change that went to all at once. Start them again; a majority of each cluster's members is enough
            for it to go on, and nothing that was acknowledged is lost.
      - alert: FlotillaNodeDown
        expr: flotilla_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillanodedown
          summary: "Node {{ $labels.node }} does not answer"
          description: >-
            Its clusters go on with their other members, and another node less may stop them. See its last lines of log:
            a node ends by itself, and says why, when its disk fails or hangs or when its directory is damaged. Start it
            again; if it refuses, run `flotilla doctor` on its directory.
      - alert: FlotillaNodesApart
        expr: >-
          flotilla_peer_up == 0
          and on (node) flotilla_up == 1
          and on (peer) label_replace(flotilla_up == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillanodesapart
          summary: "{{ $labels.node }} does not reach {{ $labels.peer }}, and both are up"
          description: >-
            The network between them is broken, or {{ $labels.peer }} advertises an address that {{ $labels.node }} can't
            reach (advertise). Members of clusters on both nodes don't hear of each other.
      - alert: FlotillaDiskFull
        expr: flotilla_wal_disk_full > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladiskfull
          summary: "The disk of {{ $labels.node }} is full"
          description: >-
            The node can't write its log. It goes on by itself once there is room: delete what is not Flotilla's, or make
            the disk larger. Never delete files in the data directory. A node without any room does not start again.
      - alert: FlotillaDataDiskFull
        expr: max_over_time(flotilla_data_disk_full[1m]) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotilladatadiskfull
          summary: "{{ $labels.node }} has no room for segments and snapshots"
          description: >-
            The disk of its data directory is full. Its memory and its log fill up next, and then it takes no commands.
            Delete what is not Flotilla's, or make the disk larger.
      - alert: FlotillaOutOfRoom
        expr: flotilla_out_of_room > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaoutofroom
          summary: "{{ $labels.node }} has no room for commands"
          description: >-
            It has reached a limit of disk or memory, which its log names. Its followers fall behind, and clusters that
            need it for a majority refuse commands.
      - alert: FlotillaMemoryFilling
        expr: >-
          flotilla_resident_memory_bytes / flotilla_memory_limit_bytes > 0.8
          or (flotilla_state_bytes - flotilla_history_bytes) / (flotilla_state_max_bytes > 0) > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillamemoryfilling
          summary: "Node {{ $labels.node }} uses {{ $value | humanizePercentage }} of its memory, or of the share for data"
          description: At the limit it refuses growth, or the system kills it. The status page shows the largest clusters.
      - alert: FlotillaGrowthRefused
        expr: flotilla_growth_refused == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillagrowthrefused
          summary: "The clusters on {{ $labels.node }} have no room to grow"
          description: Its log says whether memory or disk is short. Reads and deletes still work.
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
          description: Delete data or enlarge the disk while there is room. The status page shows the largest clusters.
      - alert: FlotillaReaderTooSlow
        expr: increase(flotilla_log_readers_given_up_total[15m]) > 1.5
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillareadertooslow
          summary: "A member or an archiver can't keep up with a cluster on {{ $labels.node }}"
          description: >-
            The node has given up keeping its log for a reader more than once. Such a member never catches up, and an
            archive has gaps. The node's log names the cluster and the reader.
      - alert: FlotillaLogLimitReached
        expr: flotilla_wal_limit_reached > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaloglimitreached
          summary: "The log of {{ $labels.node }} has reached its limit"
          description: >-
            New commands are refused as busy. Entries leave the log when they are in segments: see whether the disk of the
            data directory is full or slow. With a disk that has room and keeps up, raise wal-max-total-bytes.
      - alert: FlotillaSlowDisk
        expr: avg_over_time(flotilla_wal_last_sync_seconds[5m]) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaslowdisk
          summary: "Syncs of the log on {{ $labels.node }} take {{ $value | humanizeDuration }}"
          description: >-
            Every command waits for a sync. See what else uses the disk, whether the file system is mounted with discard
            (use fstrim instead), and whether the volume has a limit that is reached.
      - alert: FlotillaLeadersLeaveDisk
        expr: increase(flotilla_leaderships_left_for_disk_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaleadersleavedisk
          summary: "Leaders on {{ $labels.node }} handed over because its disk stalled"
          description: >-
            Nothing became durable there for disk-stall-limit-seconds, or too many writes took so long. The clusters go on
            under other leaders; when the disk hangs for disk-hang-limit-seconds, the node ends. Look at the disk.
      - alert: FlotillaDiskSpoilsData
        expr: increase(flotilla_failed_reads_total[1h]) + increase(flotilla_entries_repaired_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotilladiskspoilsdata
          summary: "The disk of {{ $labels.node }} gave back damaged entries"
          description: >-
            They are fetched from other members, and nothing is lost while these are well. A disk that did it once does it
            again: look at its own log (dmesg, smartctl). To know all that is damaged, stop the node and run `flotilla
            doctor`; to change the disk, let the node's members go to another one.

  - name: flotilla-security
    rules:
      - alert: FlotillaCertificateExpires
        expr: flotilla_certificate_expiry_timestamp_seconds > 0 and flotilla_certificate_expiry_timestamp_seconds < time() + 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillacertificateexpires
          summary: "The certificate of {{ $labels.node }} expires within two weeks"
          description: >-
            From then on the node gets no new connections. `flotilla certs show` says whether it is an authority above
            it that expires. Renew it, and put the files in their place: the node uses them without a restart.
      - alert: FlotillaUnprotected
        expr: flotilla_unprotected > 0
        for: 1h
        labels: {severity: info}
        annotations:
          runbook: docs/runbook.md#flotillaunprotected
          summary: "{{ $labels.node }} lets everybody do everything"
          description: >-
            Whoever reaches its port can read, change and delete all clusters. Give nodes and clients certificates
            (certs-dir), or see to it that only they reach the port.

  - name: flotilla-archive
    rules:
      - alert: FlotillaArchiveTooOld
        expr: flotilla_archiver_oldest_snapshot_age_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivetooold
          summary: "A cluster was not archived for {{ $value | humanizeDuration }}"
          description: >-
            `flotilla-archiver list` tells which one lacks a new snapshot. See in the archiver's log why: a cluster
            without a leader, a node that does not answer, no room for the database.
      - alert: FlotillaArchiveLogBehind
        expr: flotilla_archiver_oldest_log_age_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivelogbehind
          summary: "The archive lacks what a cluster has done in the last {{ $value | humanizeDuration }}"
          description: >-
            In `flotilla-archiver list`, 'covers until' tells which cluster it is. The archiver's log says why.
      - alert: FlotillaArchiveGap
        expr: >-
          increase(flotilla_archiver_log_gaps_total[1h]) > 0
          or (flotilla_archiver_log_gaps_total > 0 unless flotilla_archiver_log_gaps_total offset 1h)
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivegap
          summary: "Log entries were gone before they were archived"
          description: >-
            No state within the gap can be restored. `flotilla-archiver verify` lists the gaps.
      - alert: FlotillaArchiveClusterMissing
        expr: flotilla_archiver_missing_clusters > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiveclustermissing
          summary: "{{ $value }} clusters that the archiver is to archive don't run"
          description: >-
            The archiver's log names them. Correct its setting `clusters`, or start them.
      - alert: FlotillaArchiveFileMissing
        expr: flotilla_archiver_file_missing > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaarchivefilemissing
          summary: "The archive's file was removed or replaced"
          description: >-
            Nothing is archived. Don't restart the archiver before you have read the runbook: it may hold the only copy
            of the old backups.
      - alert: FlotillaArchiveDiskFilling
        expr: flotilla_archiver_disk_free_bytes / flotilla_archiver_disk_bytes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivediskfilling
          summary: "The archive's disk has only {{ $value | humanizePercentage }} free"
          description: >-
            Make room, or keep less.
      - alert: FlotillaArchiveDiskFull
        expr: increase(flotilla_archiver_disk_full_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaarchivediskfull
          summary: "Backups don't fit on the archive's disk"
          description: >-
            Make room, or run `flotilla-archiver prune`, which works on a full disk.
      - alert: FlotillaArchiveCopyLate
        expr: flotilla_archiver_copy_wait_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivecopylate
          summary: "A snapshot has waited {{ $value | humanizeDuration }} for its copy to another host"
          description: >-
            The copy command hangs, fails, or is too slow. See the archiver's log.
      - alert: FlotillaArchiverMissesNodes
        expr: flotilla_archiver_silent_nodes > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchivermissesnodes
          summary: "{{ $value }} nodes don't answer the archiver"
          description: >-
            Clusters that run only on these nodes are not archived, and may be in no other metric of the archiver. Its
            log names the nodes.
      - alert: FlotillaArchiverFailing
        expr: increase(flotilla_archiver_failures_total[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiverfailing
          summary: "The archiver has failed recently"
          description: >-
            {{ $value | humanize }} failures in the last fifteen minutes; its log names the cluster and the cause.
            Snapshots that are archived stay as they are.

  - name: flotilla-etcd
    rules:
      - alert: FlotillaEtcdCallsFail
        expr: >-
          sum without (code) (rate(flotilla_etcd_calls_total{code=~"4|8|13|14"}[2m]))
          / sum without (code) (rate(flotilla_etcd_calls_total[2m])) > 0.05
        for: 3m
        labels: {severity: critical}
        annotations:
          runbook: docs/runbook.md#flotillaetcdcallsfail
          summary: "Calls to the store {{ $labels.cluster }} fail at {{ $labels.instance }}"
          description: >-
            {{ $value | humanizePercentage }} of them time out, or fail for lack of a leader or of room.
      - alert: FlotillaEtcdDown
        # Discovery drops the target of a container that has ended.
        expr: >-
          up{job="flotilla-etcd"} == 0
          or (group by (job) (max_over_time(up{job="flotilla-etcd"}[1d])) unless on (job) up{job="flotilla-etcd"})
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaetcddown
          summary: "{{ with $labels.instance }}The gateway {{ . }} does not answer{{ else }}No gateway is left{{ end }}"
          description: >-
            Its clients use the other gateways, if they know any. Start it again; see its log.

  - name: flotilla-watchers
    rules:
      - alert: FlotillaExporterDown
        expr: up{job="flotilla-exporter"} == 0 or absent(up{job="flotilla-exporter"})
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaexporterdown
          summary: "The exporter does not answer"
          description: >-
            Nothing is known of the nodes, and no other alert of them can fire. Start it again; see its log. The nodes
            don't need it.
      - alert: FlotillaArchiverDown
        expr: up{job="flotilla-archiver"} == 0 or absent(up{job="flotilla-archiver"})
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/runbook.md#flotillaarchiverdown
          summary: "The archiver does not answer"
          description: >-
            No snapshots are archived. Start it again; see its log. The nodes don't need it.
