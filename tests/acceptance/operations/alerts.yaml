# For `promtool test rules`, beside docs/monitoring/alerts.yaml. Its clock begins at 0.
rule_files: [alerts.yaml]
tests:
  # One member of three is down, no host reports, and all else is within its limit.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x30}
      - {series: 'up{job="etcd", cluster="k8s", instance="2"}', values: 1+0x30}
      - {series: 'up{job="etcd", cluster="k8s", instance="3"}', values: 0+0x30}
      - {series: 'etcd_server_has_leader{job="etcd", cluster="k8s", instance="1"}', values: 1+0x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", cluster="k8s", instance="1"}', values: 79+0x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", cluster="k8s", instance="1"}', values: 100+0x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="0.008"}', values: 0+100x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="0.064"}', values: 0+100x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="+Inf"}', values: 0+100x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="0.1024"}', values: 0+4x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="0.2048"}', values: 0+4x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="+Inf"}', values: 0+4x30}
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd", cluster="k8s", instance="1"}', values: 9+0x30}
      - {series: 'etcd_server_proposals_failed_total{job="etcd", cluster="k8s", instance="1"}', values: 9+0x30}
      - {series: 'etcd_backup_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: -86400+0x30}
      - {series: 'etcd_backup_failures{job="etcd", cluster="k8s", schedule="daily"}', values: 1+0x30}
      - {series: 'etcd_backup_rehearsal_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: -86400+0x30}
      - {series: 'etcd_backup_rehearsal_interval_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 86400+0x30}
      - {series: 'etcd_backup_recovery_point_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 0+60x30}
      - {series: 'etcd_backup_recovery_point_interval_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 60+0x30}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing", cluster="k8s"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="EtcdMemberIsDown"}', value: 1}
          - {labels: '{alertname="EtcdHostMetricsAreMissing"}', value: 1}
          - {labels: '{alertname="EtcdTimersAreOutdated"}', value: 1}
  # Everything is beyond its limit.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x30}
      - {series: 'up{job="etcd", cluster="k8s", instance="2"}', values: 0+0x30}
      - {series: 'up{job="etcd", cluster="k8s", instance="3"}', values: 0+0x30}
      - {series: 'etcd_server_has_leader{job="etcd", cluster="k8s", instance="1"}', values: 0+0x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", cluster="k8s", instance="1"}', values: 81+0x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", cluster="k8s", instance="1"}', values: 100+0x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="0.008"}', values: 0+90x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="0.064"}', values: 0+100x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", cluster="k8s", instance="1", le="+Inf"}', values: 0+100x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="0.1024"}', values: 0+1x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="0.2048"}', values: 0+4x30}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", cluster="k8s", instance="1", To="a2", le="+Inf"}', values: 0+4x30}
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd", cluster="k8s", instance="1"}', values: 0+1x30}
      - {series: 'etcd_server_proposals_failed_total{job="etcd", cluster="k8s", instance="1"}', values: 0+1x30}
      - {series: 'etcd_backup_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: -180000+0x30}
      - {series: 'etcd_backup_failures{job="etcd", cluster="k8s", schedule="daily"}', values: 2+0x30}
      - {series: 'etcd_backup_rehearsal_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: -180000+0x30}
      - {series: 'etcd_backup_rehearsal_interval_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 86400+0x30}
      - {series: 'etcd_backup_recovery_point_timestamp_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 600+0x30}
      - {series: 'etcd_backup_recovery_point_interval_seconds{job="etcd", cluster="k8s", schedule="daily"}', values: 60+0x30}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing", cluster="k8s"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="EtcdHasNoQuorum"}', value: 1}
          - {labels: '{alertname="EtcdHasNoLeader"}', value: 1}
          - {labels: '{alertname="EtcdMemberIsDown"}', value: 1}
          - {labels: '{alertname="EtcdHostMetricsAreMissing"}', value: 1}
          - {labels: '{alertname="EtcdTimersAreOutdated"}', value: 1}
          - {labels: '{alertname="EtcdDatabaseIsNearlyFull"}', value: 1}
          - {labels: '{alertname="EtcdDiskIsSlow"}', value: 1}
          - {labels: '{alertname="EtcdPeerConnectionIsSlow"}', value: 1}
          - {labels: '{alertname="EtcdChangesItsLeaderOften"}', value: 1}
          - {labels: '{alertname="EtcdProposalsFail"}', value: 1}
          - {labels: '{alertname="EtcdBackupIsOld"}', value: 1}
          - {labels: '{alertname="EtcdBackupFails"}', value: 1}
          - {labels: '{alertname="EtcdBackupIsNotRehearsed"}', value: 1}
          - {labels: '{alertname="EtcdRecoveryPointIsOld"}', value: 1}
  # Routine applies: three rolling restarts, and a CA that was restarting during one probe.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'process_start_time_seconds{job="etcd", cluster="k8s", instance="1"}', values: -9000+0x44 2700+0x2 2880+0x2 3060+0x9}
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd", cluster="k8s", instance="1"}', values: 2+0x44 1 2 3 1 2 3 1 2+0x8}
      - {series: 'etcd_server_proposals_failed_total{job="etcd", cluster="k8s", instance="1"}', values: 0+0x44 0 4 4 0 4 4 0 4+0x8}
      - {series: 'etcd_node_ca_up{ca="main", url="https://ca:9000", instance="h1"}', values: 1+0x39 0+0x20}
      - {series: 'etcd_node_certificate_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 40000000+0x60}
      - {series: 'etcd_node_certificate_lifetime_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 63072000+0x60}
      - {series: 'etcd_node_certificate_renewal_due_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 20000000+0x60}
      - {series: 'etcd_node_certificate_dry_run_failure_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 0+0x60}
      - {series: 'etcd_node_certificate_issuer_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 300000000+0x60}
      - {series: 'etcd_backup_timestamp_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 0+0x60}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 1800+0x60}
      - {series: 'etcd_backup_failures{cluster="k8s", schedule="k8s", instance="h1"}', values: 0+0x60}
      - {series: 'etcd_backup_superseded{cluster="k8s", schedule="k8s", instance="h1"}', values: 0+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  # A backup is late for its own schedule, and the host is superseded.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_backup_timestamp_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: -900+0x60}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 1800+0x60}
      - {series: 'etcd_backup_superseded{cluster="k8s", schedule="k8s", instance="h1"}', values: 1+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="EtcdBackupIsOld"}', value: 1}
          - {labels: '{alertname="EtcdBackupIsSuperseded"}', value: 1}
  # A weekly schedule, after three days.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_backup_timestamp_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: -259200+0x60}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 604800+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  # A disabled schedule.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_backup_timestamp_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: -259200+0x60}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 0+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  # Deltas were turned off, and the CA has a standby, which is stopped.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_node_ca_up{ca="main", url="https://ca:9000", instance="h1"}', values: 1+0x60}
      - {series: 'etcd_node_ca_up{ca="main", url="https://standby:9000", instance="h1"}', values: 0+0x60}
      - {series: 'etcd_backup_recovery_point_timestamp_seconds{cluster="k8s", schedule="k8s"}', values: 0+0x60}
      - {series: 'etcd_backup_recovery_point_interval_seconds{cluster="k8s", schedule="k8s"}', values: 60+0x60}
      - {series: 'etcd_backup_timer_enabled{cluster="k8s", schedule="k8s", timer="deltas"}', values: 0+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
  # A schedule without any report.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s", schedule="k8s", instance="h1"}', values: 1800+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="EtcdBackupMetricsAreMissing"}', value: 1}
  # The CA is stopped, and the dry run has failed for an hour.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_node_certificate_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 40000000+0x60}
      - {series: 'etcd_node_certificate_lifetime_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 63072000+0x60}
      - {series: 'etcd_node_certificate_renewal_due_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 20000000+0x60}
      - {series: 'etcd_node_certificate_dry_run_failure_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 60+0x60}
      - {series: 'etcd_node_certificate_issuer_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 300000000+0x60}
      - {series: 'etcd_node_ca_up{ca="main", url="https://ca:9000", instance="h1"}', values: 0+0x70}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 64m
        exp_samples:
          - {labels: '{alertname="EtcdCaIsDown"}', value: 1}
          - {labels: '{alertname="EtcdCertificateRenewalFails"}', value: 1}
  # A renewal is overdue, and the certificate and its CA end in 20 days.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: 0+60x60}
      - {series: 'etcd_node_certificate_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 1728000+0x60}
      - {series: 'etcd_node_certificate_lifetime_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 63072000+0x60}
      - {series: 'etcd_node_certificate_renewal_due_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: -9000000+0x60}
      - {series: 'etcd_node_certificate_dry_run_failure_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 0+0x60}
      - {series: 'etcd_node_certificate_issuer_expiry_timestamp_seconds{owner="etcd_cluster/k8s", path="/a.crt", instance="h1"}', values: 1728000+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="EtcdCaExpiresSoon"}', value: 1}
          - {labels: '{alertname="EtcdCertificateExpiresSoon"}', value: 1}
          - {labels: '{alertname="EtcdCertificateRenewalFails"}', value: 1}
  # The timers have stopped, so the report is old, and the member is in a crash loop.
  - interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="k8s", instance="1"}', values: 1+0x60}
      - {series: 'etcd_node_report_timestamp_seconds{cluster="k8s", instance="h1"}', values: -3600+0x60}
      - {series: 'process_start_time_seconds{job="etcd", cluster="k8s", instance="1"}', values: 0+60x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="EtcdHostMetricsAreMissing"}', value: 1}
          - {labels: '{alertname="EtcdRestartsOften"}', value: 1}
  # The storage of one cluster is beyond its limits, and that of another is within them.
  - interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="etcd", cluster="k8s", grpc_code="DataLoss"}', values: 0+1x20}
      - {series: 'grpc_server_handled_total{job="etcd", cluster="well", grpc_code="DataLoss"}', values: 8+0x20}
      - {series: 'etcd_node_disk_free_bytes{cluster="k8s"}', values: 9e8+0x20}
      - {series: 'etcd_node_disk_size_bytes{cluster="k8s"}', values: 1e10+0x20}
      - {series: 'etcd_node_disk_free_bytes{cluster="well"}', values: 9e9+0x20}
      - {series: 'etcd_node_disk_size_bytes{cluster="well"}', values: 1e12+0x20}
      - {series: 'etcd_backup_directory_capacity{cluster="k8s"}', values: 47+0x20}
      - {series: 'etcd_backup_retention_seconds{cluster="k8s"}', values: 86400+0x20}
      - {series: 'etcd_backup_interval_seconds{cluster="k8s"}', values: 1800+0x20}
      - {series: 'etcd_backup_directory_capacity{cluster="well"}', values: 48+0x20}
      - {series: 'etcd_backup_retention_seconds{cluster="well"}', values: 86400+0x20}
      - {series: 'etcd_backup_interval_seconds{cluster="well"}', values: 1800+0x20}
      - {series: 'etcd_backup_warning{cluster="k8s", part="pruning"}', values: 1+0x20}
      - {series: 'etcd_backup_warning{cluster="well", part="pruning"}', values: 0+0x20}
    promql_expr_test:
      - expr: group by (alertname, cluster) (ALERTS{alertstate="firing", cluster!=""})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="EtcdDataIsCorrupt", cluster="k8s"}', value: 1}
          - {labels: '{alertname="EtcdDiskIsNearlyFull", cluster="k8s"}', value: 1}
          - {labels: '{alertname="EtcdBackupRetentionDoesNotFit", cluster="k8s"}', value: 1}
          - {labels: '{alertname="EtcdBackupNeedsAttention", cluster="k8s"}', value: 1}
  # The scrape job has another name.
  - interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: 1+0x60}
    promql_expr_test:
      - expr: group by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="EtcdIsNotScraped"}', value: 1}
