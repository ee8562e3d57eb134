# Global unicast prefix of each cluster's network, by cluster ID, as delegated by your ISP. A cluster that is not listed has
# no global prefix.
locals {
  prefixes = {
    # "101" = "2001:db8:0:101::/64"
  }
}
