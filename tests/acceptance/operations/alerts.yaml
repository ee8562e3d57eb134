# For `promtool test rules`, beside docs/monitoring/alerts.yaml. Its clock begins at 0.
rule_files: [alerts.yaml]
tests:
  # One member of three is down, and all else is within its limit.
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
          - {labels: '{alertname="EtcdDatabaseIsNearlyFull"}', value: 1}
          - {labels: '{alertname="EtcdDiskIsSlow"}', value: 1}
          - {labels: '{alertname="EtcdChangesItsLeaderOften"}', value: 1}
          - {labels: '{alertname="EtcdProposalsFail"}', value: 1}
          - {labels: '{alertname="EtcdBackupIsOld"}', value: 1}
          - {labels: '{alertname="EtcdBackupFails"}', value: 1}
          - {labels: '{alertname="EtcdBackupIsNotRehearsed"}', value: 1}
          - {labels: '{alertname="EtcdRecoveryPointIsOld"}', value: 1}
