# Where the units keep their state. See "State" in README.md before you change it.
locals {
  # A bucket provides the locking and versioning that teams and CI need. Without one, state is stored in .state.
  bucket = ""
  region = "us-east-1"

  # The URL of S3-compatible storage, such as Ceph.
  endpoint = ""
}
