# Configuration data of in-house services: few writes, fast elections.
locals {
  etcd_version          = "3.7.3"
  client_port           = 2579
  peer_port             = 2580
  heartbeat_interval_ms = 100
  election_timeout_ms   = 1000
  extra_options         = { max-request-bytes = "3145728" }
}
