# Kubernetes events: high volume, low value.
locals {
  etcd_version              = "3.6.18"
  client_port               = 2479
  peer_port                 = 2480
  quota_backend_bytes       = 4294967296
  auto_compaction_retention = "1"
  backup_schedule           = "6h"

  # Events expire after an hour, so recent snapshots are enough.
  backup = {
    retention              = { days = 2, daily = null, weekly = null, monthly = null }
    point_in_time_recovery = null
    rehearsal              = null
  }
  final_snapshot = null
}
