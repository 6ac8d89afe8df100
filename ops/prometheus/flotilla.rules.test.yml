# promtool test rules ops/prometheus/flotilla.rules.test.yml
#
# Tests of thresholds, and of incidents that involve several alerts. Tests/scripts/monitoring-test tests each rule
# separately for an outage, a brief event, missing data and a second fleet.
rule_files: [flotilla.rules.yml]
evaluation_interval: 10s

tests:
  - name: a fleet that is well fires nothing
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x400'}
      - {series: 'flotilla_up{node="n1"}', values: '1x400'}
      - {series: 'flotilla_up{node="n2"}', values: '1x400'}
      - {series: 'flotilla_peer_up{node="n1", peer="n2"}', values: '1x400'}
      - {series: 'flotilla_peer_up{node="n2", peer="n1"}', values: '1x400'}
      - {series: flotilla_clusters, values: '10x400'}
      - {series: flotilla_clusters_without_leader, values: '0x400'}
      - {series: 'flotilla_servers_in_state{node="n1", state="leader"}', values: '10x400'}
      - {series: 'flotilla_servers_in_state{node="n1", state="halted"}', values: '0x400'}
      - {series: 'flotilla_lost_servers{node="n1"}', values: '0x400'}
      - {series: 'flotilla_duplicate_names{node="n1"}', values: '0x400'}
      - {series: 'flotilla_differences_total{node="n1"}', values: '0x400'}
      - {series: 'flotilla_peer_missing_members{node="n1", peer="n2"}', values: '0x400'}
      # Ten elections at the start of a fleet with ten clusters.
      - {series: 'flotilla_elections_total{node="n1"}', values: '0 10x399'}
      - {series: 'flotilla_replication_lag_entries{node="n1"}', values: '20x400'}
      - {series: 'flotilla_apply_lag_entries{node="n1"}', values: '20x400'}
      - {series: 'flotilla_busy_rejections_total{node="n1"}', values: '5x400'}
      - {series: 'flotilla_wal_disk_full{node="n1"}', values: '0x400'}
      - {series: 'flotilla_wal_limit_reached{node="n1"}', values: '0x400'}
      # One sync of a second among quick ones.
      - {series: 'flotilla_wal_sync_seconds_sum{node="n1"}', values: '0+0.02x50 2+0.02x399'}
      - {series: 'flotilla_wal_sync_seconds_count{node="n1"}', values: '0+10x450'}
      - {series: 'flotilla_leaderships_left_for_disk_total{node="n1"}', values: '3x400'}
      - {series: 'flotilla_failed_reads_total{node="n1"}', values: '2x400'}
      - {series: 'flotilla_entries_repaired_total{node="n1"}', values: '2x400'}
      - {series: flotilla_archiver_oldest_snapshot_age_seconds, values: '300x400'}
      # A single failure, long ago by now.
      - {series: flotilla_archiver_failures_total, values: '0 1x399'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - {expr: 'ALERTS', eval_time: 65m, exp_samples: []}

  - name: clusters, servers and nodes
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x400'}
      # n3 goes away after five minutes and comes back after twenty.
      - {series: 'flotilla_up{node="n1"}', values: '1x400'}
      - {series: 'flotilla_up{node="n2"}', values: '1x400'}
      - {series: 'flotilla_up{node="n3"}', values: '1x29 0x89 1x280'}
      # n1 sees n3 go, and loses n2 too, though that is up.
      - {series: 'flotilla_peer_up{node="n1", peer="n3"}', values: '1x29 0x89 1x280'}
      - {series: 'flotilla_peer_up{node="n1", peer="n2"}', values: '1x29 0x89 1x280'}
      - {series: 'flotilla_peer_up{node="n2", peer="n1"}', values: '1x400'}
      - {series: flotilla_clusters, values: '10x400'}
      - {series: flotilla_clusters_without_leader, values: '0x29 4x89 0x280'}
      - {series: 'flotilla_servers_in_state{node="n1", state="leader"}', values: '10x400'}
      - {series: 'flotilla_servers_in_state{node="n1", state="halted"}', values: '0x29 1x89 0x280'}
      - {series: 'flotilla_lost_servers{node="n1"}', values: '0x29 2x89 0x280'}
      # n3 came back without its disk, as two nodes see it.
      - {series: 'flotilla_peer_missing_members{node="n1", peer="n3"}', values: '0x119 4x20 0x260'}
      - {series: 'flotilla_peer_missing_members{node="n2", peer="n3"}', values: '0x119 3x20 0x260'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m40s
        exp_samples:
          - {labels: '{alertname="FlotillaClusterWithoutLeader"}', value: 1}
      - expr: 'count by (alertname, severity, node, peer, state) (ALERTS{alertstate="firing"})'
        eval_time: 6m30s
        exp_samples:
          - {labels: '{alertname="FlotillaClusterWithoutLeader", severity="critical"}', value: 1}
          - {labels: '{alertname="FlotillaServerHalted", severity="critical", node="n1", state="halted"}', value: 1}
          - {labels: '{alertname="FlotillaNodeDown", severity="warning", node="n3"}', value: 1}
          - {labels: '{alertname="FlotillaNodesApart", severity="warning", node="n1", peer="n2"}', value: 1}
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing", alertname="FlotillaServerLost"})'
        eval_time: 9m30s
        exp_samples: []
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing", alertname="FlotillaServerLost"})'
        eval_time: 10m30s
        exp_samples:
          - {labels: '{alertname="FlotillaServerLost", node="n1"}', value: 1}
      - expr: 'count by (alertname, peer) (ALERTS{alertstate="firing"})'
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="FlotillaNodeCameBackEmpty", peer="n3"}', value: 1}
      - {expr: 'ALERTS', eval_time: 25m, exp_samples: []}

  - name: members that differ
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x500'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x500'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x500'}
      # Once, after five minutes; three nodes have noticed.
      - {series: 'flotilla_differences_total{node="n1"}', values: '0x29 1x470'}
      - {series: 'flotilla_differences_total{node="n2"}', values: '0x29 1x470'}
      - {series: 'flotilla_differences_total{node="n3"}', values: '0x29 1x470'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 4m50s, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m30s
        exp_samples:
          - {labels: '{alertname="FlotillaMembersDiffer", severity="critical"}', value: 1}
      - {expr: 'ALERTS', eval_time: 70m, exp_samples: []}

  - name: two clusters with one name
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      # n1 and n4 meet after five minutes, and one cluster is deleted ten minutes later. n2 has a member of neither.
      - {series: 'flotilla_duplicate_names{node="n1"}', values: '0x29 1x59 0x110'}
      - {series: 'flotilla_duplicate_names{node="n2"}', values: '0x200'}
      - {series: 'flotilla_duplicate_names{node="n4"}', values: '0x29 1x59 0x110'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m50s, exp_samples: []}
      - expr: 'count by (alertname, severity, node) (ALERTS{alertstate="firing"})'
        eval_time: 6m10s
        exp_samples:
          - {labels: '{alertname="FlotillaDuplicateName", severity="critical", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaDuplicateName", severity="critical", node="n4"}', value: 1}
      - {expr: 'ALERTS', eval_time: 16m, exp_samples: []}

  - name: clusters that only the catalogue knows
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x100'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x100'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x100'}
      - {series: 'flotilla_catalogue_names{node="n1"}', values: '9x100'}
      - {series: 'flotilla_catalogue_names{node="n2"}', values: '0x100'}
      # First a node restarts, and later its disk is lost.
      - {series: flotilla_clusters, values: '7x11 9x17 7x70'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="FlotillaClusterLost", severity="critical"}', value: 1}

  - name: clusters that don't heal, and a catalogue without a leader
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      # The first shortage heals within five minutes, and the first election takes a moment.
      - {series: flotilla_clusters_short, values: '7x29 0x29 2x119 0x20'}
      - {series: 'flotilla_catalogue_unreachable{node="n1"}', values: '1x2 0x116 1x59 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m50s, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 24m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="FlotillaClusterShort", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaCatalogueUnreachable", severity="warning"}', value: 1}
      - {expr: 'ALERTS', eval_time: 32m, exp_samples: []}

  - name: all nodes go at once
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      # n2 is away before that; both come back after ten minutes. The exporter knows of no cluster meanwhile.
      - {series: 'flotilla_up{node="n1"}', values: '1x29 0x59 1x110'}
      - {series: 'flotilla_up{node="n2"}', values: '1x17 0x71 1x110'}
      - {series: flotilla_clusters, values: '10x29 0x59 10x110'}
      - {series: flotilla_clusters_without_leader, values: '0x200'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing", severity="critical"}', eval_time: 5m20s, exp_samples: []}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing", severity="critical"})'
        eval_time: 5m40s
        exp_samples:
          - {labels: '{alertname="FlotillaAllNodesDown"}', value: 1}
      - {expr: 'ALERTS', eval_time: 16m, exp_samples: []}

  - name: elections, lags and refusals
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x400'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x400'}
      - {series: flotilla_clusters, values: '2x400'}
      # Twelve elections a minute on both nodes together, of two clusters, for fifteen minutes.
      - {series: 'flotilla_elections_total{node="n1"}', values: '0+1x90 90x310'}
      - {series: 'flotilla_elections_total{node="n2"}', values: '0+1x90 90x310'}
      - {series: 'flotilla_replication_lag_entries{node="n1"}', values: '8192x60 9000x60 0x280'}
      - {series: 'flotilla_apply_lag_entries{node="n2"}', values: '8192x60 9000x60 0x280'}
      - {series: 'flotilla_busy_rejections_total{node="n3"}', values: '0x60 0+5x60 300x280'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="FlotillaLeadersUnsteady", severity="warning"}', value: 1}
      - expr: 'count by (alertname, severity, node) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="FlotillaReplicationLag", severity="warning", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaApplyLag", severity="warning", node="n2"}', value: 1}
          - {labels: '{alertname="FlotillaCommandsRefused", severity="warning", node="n3"}', value: 1}
      - {expr: 'ALERTS', eval_time: 40m, exp_samples: []}

  - name: nodes that fill up
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: 'flotilla_data_disk_full{node="n1"}', values: '0x60 1x5 0 1x5 0x128'}
      - {series: 'flotilla_out_of_room{node="n2"}', values: '0x30 1x3 0x24 1x20 0x120'}
      - {series: 'flotilla_log_readers_given_up_total{node="n3"}', values: '0x30 1x30 2x140'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m50s, exp_samples: []}
      - expr: 'count by (alertname, severity, node) (ALERTS{alertstate="firing"})'
        eval_time: 11m10s
        exp_samples:
          - {labels: '{alertname="FlotillaDataDiskFull", severity="critical", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaOutOfRoom", severity="critical", node="n2"}', value: 1}
          - {labels: '{alertname="FlotillaReaderTooSlow", severity="warning", node="n3"}', value: 1}
      - {expr: 'ALERTS', eval_time: 30m, exp_samples: []}

  - name: a slow machine
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: 'flotilla_slow_machine_seconds{node="n1", cluster="hall"}', values: '0.001x60 stale'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: 'count by (alertname, cluster, node) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="FlotillaSlowMachine", cluster="hall", node="n1"}', value: 1}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: []}

  - name: a full link and a slow event loop
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: 'flotilla_peer_queued_bytes{node="n1", peer="n2"}', values: '200000x200'}
      - {series: 'flotilla_peer_queued_bytes{node="n1", peer="n3"}', values: '30000000x60 0x140'}
      - {series: 'flotilla_event_loop_delay_seconds{node="n1"}', values: '0.004x200'}
      - {series: 'flotilla_event_loop_delay_seconds{node="n2"}', values: '0.3x60 0.004x140'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: 'count by (alertname, node, peer) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="FlotillaLinkFull", node="n1", peer="n3"}', value: 1}
          - {labels: '{alertname="FlotillaEventLoopSlow", node="n2"}', value: 1}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: []}

  - name: trees
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: 'flotilla_tree_used_ratio{node="n1", cluster="full"}', values: '0.95x60 stale'}
      - {series: 'flotilla_tree_used_ratio{node="n1", cluster="busy"}', values: '0.75x200'}
      - {series: 'flotilla_tree_compacted_triggers{node="n1", cluster="busy"}', values: '1x60 stale'}
    promql_expr_test:
      - expr: 'count by (alertname, cluster) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="FlotillaTreeFilling", cluster="full"}', value: 1}
          - {labels: '{alertname="FlotillaTriggerBehind", cluster="busy"}', value: 1}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: []}

  - name: disks
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x800'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x800'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x800'}
      - {series: 'flotilla_wal_disk_full{node="n1"}', values: '0x60 1x60 0x680'}
      - {series: 'flotilla_wal_limit_reached{node="n2"}', values: '0x60 1x60 0x680'}
      - {series: 'flotilla_wal_sync_seconds_sum{node="n3"}', values: '0+0.02x60 3.2+2x90 183.22+0.02x298'}
      - {series: 'flotilla_wal_sync_seconds_count{node="n3"}', values: '0+10x450'}
      - {series: 'flotilla_leaderships_left_for_disk_total{node="n3"}', values: '0x60 2x740'}
      - {series: 'flotilla_failed_reads_total{node="n4"}', values: '0x60 1x740'}
      - {series: 'flotilla_entries_repaired_total{node="n4"}', values: '0x800'}
      - {series: 'flotilla_failed_reads_total{node="n5"}', values: '0x800'}
      - {series: 'flotilla_entries_repaired_total{node="n5"}', values: '0x60 1x740'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 9m50s, exp_samples: []}
      - expr: 'count by (alertname, severity, node) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="FlotillaDiskFull", severity="critical", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaLogLimitReached", severity="critical", node="n2"}', value: 1}
          - {labels: '{alertname="FlotillaLeadersLeaveDisk", severity="warning", node="n3"}', value: 1}
          - {labels: '{alertname="FlotillaDiskSpoilsData", severity="warning", node="n4"}', value: 1}
          - {labels: '{alertname="FlotillaDiskSpoilsData", severity="warning", node="n5"}', value: 1}
      - expr: 'count by (alertname, severity, node) (ALERTS{alertstate="firing", alertname="FlotillaSlowDisk"})'
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="FlotillaSlowDisk", severity="warning", node="n3"}', value: 1}
      - {expr: 'ALERTS', eval_time: 75m, exp_samples: []}

  - name: the archive
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x900'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x900'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x900'}
      # It grows to 75 minutes, then a snapshot comes.
      - {series: flotilla_archiver_oldest_snapshot_age_seconds, values: '0+10x450 0x450'}
      # It fails once a minute for forty minutes.
      - {series: flotilla_archiver_failures_total, values: '0x5 0+0.16x240 40x655'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiverFailing", severity="warning"}', value: 1}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveTooOld", severity="warning"}', value: 1}
      - {expr: 'ALERTS', eval_time: 80m, exp_samples: []}

  - name: the archiver misses a log, a cluster, a node and a copy
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: flotilla_archiver_oldest_log_age_seconds, values: '0+60x80 3x119'}
      - {series: flotilla_archiver_missing_clusters, values: '1x80 0x119'}
      - {series: flotilla_archiver_silent_nodes, values: '1x80 0x119'}
      - {series: flotilla_archiver_copy_wait_seconds, values: '0+60x80 0x119'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveLogBehind", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaArchiveClusterMissing", severity="warning"}', value: 1}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveLogBehind", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaArchiveClusterMissing", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaArchiverMissesNodes", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaArchiveCopyLate", severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 85m, exp_samples: []}

  - name: the archive's disk fills up, and later its file is removed
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: flotilla_archiver_disk_bytes, values: '1000x200'}
      - {series: flotilla_archiver_disk_free_bytes, values: '500x9 90x39 500x150'}
      - {series: flotilla_archiver_disk_full_total, values: '0x29 1+1x19 20x150'}
      - {series: flotilla_archiver_file_missing, values: '0x99 1x9 0x90'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 28m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveDiskFilling", severity="warning"}', value: 1}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveDiskFilling", severity="warning"}', value: 1}
          - {labels: '{alertname="FlotillaArchiveDiskFull", severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 65m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 103m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveFileMissing", severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 115m, exp_samples: []}

  - name: an archiver finds a gap before its first scrape, and another one later
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x200'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x200'}
      - {series: flotilla_archiver_log_gaps_total, values: '_x10 1x89 2x99'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveGap", severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 80m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 105m
        exp_samples:
          - {labels: '{alertname="FlotillaArchiveGap", severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 170m, exp_samples: []}

  - name: the exporter and the archiver do not answer
    interval: 10s
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x10 0x50 1x100'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x10 stale _x50 1x100'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x10 0x50 1x100'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="FlotillaExporterDown", severity="critical"}', value: 1}
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="FlotillaExporterDown", severity="critical"}', value: 1}
          - {labels: '{alertname="FlotillaArchiverDown", severity="warning"}', value: 1}
      - {expr: 'ALERTS', eval_time: 12m, exp_samples: []}

  - name: nobody is asked for them
    interval: 10s
    input_series:
      - {series: 'up{job="other"}', values: '1x100'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="FlotillaExporterDown"}', value: 1}
          - {labels: '{alertname="FlotillaArchiverDown"}', value: 1}

  # promtool compares values exactly, and the last digit of a rate depends on the release of Prometheus.
  - name: what is recorded
    interval: 10s
    input_series:
      - {series: 'flotilla_commands_total{node="n1"}', values: '0+1000x30'}
      - {series: 'flotilla_consistent_queries_total{node="n1"}', values: '0+100x30'}
      - {series: 'flotilla_wal_written_bytes_total{node="n1"}', values: '0+10000x30'}
      - {series: 'flotilla_elections_total{node="n1"}', values: '0+1x30'}
      # A hundred commits a step: half within 1 ms, nearly all within 2 ms.
      - {series: 'flotilla_commit_latency_seconds_bucket{node="n1", le="0.001"}', values: '0+50x30'}
      - {series: 'flotilla_commit_latency_seconds_bucket{node="n1", le="0.002"}', values: '0+99x30'}
      - {series: 'flotilla_commit_latency_seconds_bucket{node="n1", le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - expr: 'round(node:flotilla_commands:rate1m, 0.001)'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 100}]
      - expr: 'round(node:flotilla_consistent_queries:rate1m, 0.001)'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 10}]
      - expr: 'round(node:flotilla_wal_written_bytes:rate1m, 0.001)'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 1000}]
      - expr: 'round(node:flotilla_elections:increase5m, 0.001)'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 30}]
      - expr: 'abs(node:flotilla_commit_latency_seconds:p50 - 0.001) < bool 0.000001'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 1}]
      - expr: 'abs(node:flotilla_commit_latency_seconds:p99 - 0.002) < bool 0.000001'
        eval_time: 5m
        exp_samples: [{labels: '{node="n1"}', value: 1}]
      - expr: 'abs(fleet:flotilla_commit_latency_seconds:p99 - 0.002) < bool 0.000001'
        eval_time: 5m
        exp_samples: [{labels: '{}', value: 1}]

  - name: certificates, and nodes without
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x80'}
      - {series: 'flotilla_up{job="flotilla-exporter", instance="exporter:9464"}', values: '1x80'}
      - {series: 'up{job="flotilla-archiver", instance="archiver:9465"}', values: '1x80'}
      # Two weeks and half an hour are left at the beginning. n2 has none.
      - {series: 'flotilla_certificate_expiry_timestamp_seconds{node="n1"}', values: '1211400x80'}
      - {series: 'flotilla_certificate_expiry_timestamp_seconds{node="n2"}', values: '0x80'}
      - {series: 'flotilla_unprotected{node="n1"}', values: '0x80'}
      - {series: 'flotilla_unprotected{node="n2"}', values: '1x80'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 29m, exp_samples: []}
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 33m
        exp_samples: [{labels: '{alertname="FlotillaCertificateExpires", node="n1"}', value: 1}]
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="FlotillaCertificateExpires", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaUnprotected", node="n2"}', value: 1}

  - name: the failures of a gateway, and not the mistakes of its clients
    interval: 1m
    input_series:
      - {series: 'flotilla_etcd_calls_total{cluster="a", code="0"}', values: '0+90x10'}
      - {series: 'flotilla_etcd_calls_total{cluster="a", code="14"}', values: '0+10x10'}
      - {series: 'flotilla_etcd_calls_total{cluster="b", code="11"}', values: '0+99x10'}
      - {series: 'flotilla_etcd_calls_total{cluster="b", code="14"}', values: '0+1x10'}
      - {series: 'up{job="flotilla-etcd"}', values: '0x10'}
    promql_expr_test:
      - expr: 'count by (alertname, cluster) (ALERTS{alertstate="firing", alertname=~"FlotillaEtcd.*"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="FlotillaEtcdCallsFail", cluster="a"}', value: 1}
          - {labels: '{alertname="FlotillaEtcdDown"}', value: 1}

  - name: calls that pass their deadlines, and a gateway that discovery drops
    interval: 1m
    input_series:
      - {series: 'flotilla_etcd_calls_total{cluster="a", code="4"}', values: '0+10x6 stale'}
      - {series: 'up{job="flotilla-etcd", instance="replaced"}', values: '1 stale'}
      - {series: 'up{job="flotilla-etcd", instance="killed"}', values: '1x6 stale'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing", alertname=~"FlotillaEtcd.*"})'
        eval_time: 6m
        exp_samples: [{labels: '{alertname="FlotillaEtcdCallsFail"}', value: 1}]
      - expr: 'count by (alertname) (ALERTS{alertstate="firing", alertname=~"FlotillaEtcd.*"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="FlotillaEtcdDown"}', value: 1}]

  - name: memory and disks before their limits
    interval: 1m
    input_series:
      - {series: 'flotilla_resident_memory_bytes{node="n1"}', values: '81x10'}
      - {series: 'flotilla_memory_limit_bytes{node="n1"}', values: '100x10'}
      - {series: 'flotilla_resident_memory_bytes{node="n2"}', values: '79x10'}
      - {series: 'flotilla_memory_limit_bytes{node="n2"}', values: '100x10'}
      - {series: 'flotilla_disk_free_bytes{node="n1"}', values: '16x10'}
      - {series: 'flotilla_disk_bytes{node="n1"}', values: '100x10'}
      - {series: 'flotilla_disk_free_bytes{node="n2"}', values: '14x10'}
      - {series: 'flotilla_disk_bytes{node="n2"}', values: '100x10'}
      - {series: 'flotilla_wal_disk_free_bytes{node="n3"}', values: '14x10'}
      - {series: 'flotilla_wal_disk_bytes{node="n3"}', values: '100x10'}
      - {series: 'flotilla_state_bytes{node="n2"}', values: '90x10'}
      - {series: 'flotilla_history_bytes{node="n2"}', values: '0x10'}
      - {series: 'flotilla_state_max_bytes{node="n2"}', values: '0x10'}
      - {series: 'flotilla_state_bytes{node="n3"}', values: '90x10'}
      - {series: 'flotilla_history_bytes{node="n3"}', values: '20x10'}
      - {series: 'flotilla_state_max_bytes{node="n3"}', values: '100x10'}
      - {series: 'flotilla_state_bytes{node="n4"}', values: '90x10'}
      - {series: 'flotilla_history_bytes{node="n4"}', values: '0x10'}
      - {series: 'flotilla_state_max_bytes{node="n4"}', values: '100x10'}
      - {series: 'flotilla_disk_bytes{node="n4"}', values: '100x10'}
      - {series: 'flotilla_disk_free_bytes{node="n4"}', values: '30x10'}
      - {series: 'flotilla_disk_reserve_bytes{node="n4"}', values: '25x10'}
      - {series: 'flotilla_growth_refused{node="n3"}', values: '0x10'}
      - {series: 'flotilla_growth_refused{node="n4"}', values: '1x10'}
    promql_expr_test:
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing", alertname=~".*Filling|FlotillaGrowthRefused"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="FlotillaMemoryFilling", node="n1"}', value: 1}
          - {labels: '{alertname="FlotillaDiskFilling", node="n2"}', value: 1}
          - {labels: '{alertname="FlotillaDiskFilling", node="n3"}', value: 1}
          - {labels: '{alertname="FlotillaDiskFilling", node="n4"}', value: 1}
          - {labels: '{alertname="FlotillaMemoryFilling", node="n4"}', value: 1}
          - {labels: '{alertname="FlotillaGrowthRefused", node="n4"}', value: 1}

  - name: only failures that have no other alert are reported as failing clients
    interval: 1m
    input_series:
      - {series: 'flotilla_problems{code="unreachable", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="incomplete", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="candidate_disk", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="no_leader", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="cluster_lost", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="no_write_quorum", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="no_room", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="refuses_clients", severity="failure"}', values: '1x3'}
      - {series: 'flotilla_problems{code="cluster_full", severity="warning"}', values: '1x3'}
    promql_expr_test:
      - expr: 'count by (severity, code) (ALERTS{alertstate="firing", alertname="FlotillaClientsFail"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{severity="critical", code="no_write_quorum"}', value: 1}
          - {labels: '{severity="critical", code="no_room"}', value: 1}
          - {labels: '{severity="critical", code="refuses_clients"}', value: 1}

  - name: restart loops, but not rolling restarts or a new data directory
    interval: 1m
    input_series:
      # Eight restarts in three minutes, during which only one scrape reaches the node.
      - {series: 'flotilla_node_incarnation{node="crashing"}', values: '1 1 stale _ 9x40'}
      - {series: 'flotilla_node_incarnation{node="upgraded"}', values: '1 stale 2 3x41'}
      - {series: 'flotilla_node_incarnation{node="rebuilt"}', values: '40 40 stale 1x41'}
      - {series: 'process_start_time_seconds{job="flotilla-exporter"}', values: '1 1 110 170 230x40'}
      - {series: 'process_start_time_seconds{job="flotilla-archiver"}', values: '1 1 110 170 230x40'}
      - {series: 'process_start_time_seconds{job="flotilla-etcd", instance="crashing"}', values: '1 1 110 170 230x40'}
      - {series: 'process_start_time_seconds{job="flotilla-etcd", instance="upgraded"}', values: '1 1 110 170x41'}
      - {series: 'process_start_time_seconds{job="other"}', values: '1 1 110 170 230x40'}
    promql_expr_test:
      - expr: 'count by (node, job, instance) (ALERTS{alertstate="firing", alertname="FlotillaRestartLoop"})'
        eval_time: 4m
        exp_samples:
          - {labels: '{node="crashing"}', value: 1}
          - {labels: '{job="flotilla-exporter"}', value: 1}
          - {labels: '{job="flotilla-archiver"}', value: 1}
          - {labels: '{job="flotilla-etcd", instance="crashing"}', value: 1}
      - {expr: 'ALERTS{alertname="FlotillaRestartLoop"}', eval_time: 35m, exp_samples: []}

  - name: a text with its values
    interval: 10s
    input_series:
      - {series: 'flotilla_up{node="n3"}', values: '0x20'}
      - {series: 'flotilla_node_incarnation{node="n2"}', values: '1+1x3'}
      - {series: 'process_start_time_seconds{job="flotilla-etcd", instance="host:9466"}', values: '0+10x3'}
    alert_rule_test:
      - alertname: FlotillaRestartLoop
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, node: n2}
            exp_annotations:
              runbook: docs/runbook.md#flotillarestartloop
              summary: "Node n2 keeps restarting"
              description: &description >-
                Within the last 30 minutes, the process restarted at least 3 times. Read its log just before each start,
                and check whether it was killed for lack of memory.
          - exp_labels: {severity: warning, job: flotilla-etcd, instance: "host:9466"}
            exp_annotations:
              runbook: docs/runbook.md#flotillarestartloop
              summary: "flotilla-etcd at host:9466 keeps restarting"
              description: *description
      - alertname: FlotillaNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, node: n3}
            exp_annotations:
              runbook: docs/runbook.md#flotillanodedown
              summary: "Node n3 does not respond"
              description: >-
                For 1 minute, the exporter has not reached the node. Read the end of the node's log, and start the node.
