# Settings that all units share: the state backend, and the credentials that providers read from the environment.

terragrunt_version_constraint = ">= 1.0.0"

locals {
  live = dirname(find_in_parent_folders("root.hcl"))

  credentials = read_terragrunt_config("${local.live}/common/credentials.hcl").locals

  # By default, state is stored next to this file, never in .terragrunt-cache, which may be deleted at any time.
  # TG_STATE_DIRECTORY selects another directory. TG_STATE_BUCKET selects S3, which provides the locking and versioning that
  # teams and CI need. TG_STATE_ENDPOINT selects S3-compatible storage, such as Ceph.
  state_directory = get_env("TG_STATE_DIRECTORY", "${local.live}/.state")
  state_bucket    = get_env("TG_STATE_BUCKET", "")
  state_endpoint  = get_env("TG_STATE_ENDPOINT", "")
  is_remote       = local.state_bucket != ""

  # Whether to request server-side encryption. MinIO and Ceph refuse such a write unless they have a KMS.
  state_encrypt = read_terragrunt_config("${local.live}/common/switches.hcl").locals.is_on.TG_STATE_ENCRYPT
}

remote_state {
  backend = local.is_remote ? "s3" : "local"
  generate = {
    path      = "backend.tf"
    if_exists = "overwrite_terragrunt"
  }
  config = [
    {
      path = "${local.state_directory}/${path_relative_to_include("root")}/terraform.tfstate"
    },
    merge(
      {
        bucket       = local.state_bucket
        key          = "${path_relative_to_include("root")}/terraform.tfstate"
        region       = get_env("TG_STATE_REGION", "us-east-1")
        encrypt      = local.state_encrypt
        use_lockfile = true
      },
      local.state_endpoint == "" ? {} : {
        endpoint                    = local.state_endpoint
        use_path_style              = true
        skip_credentials_validation = true
        skip_requesting_account_id  = true
        skip_metadata_api_check     = true
        skip_region_validation      = true

        # These apply when Terragrunt creates the bucket. S3-compatible storage has no AWS accounts and may not support these
        # bucket settings.
        skip_bucket_root_access            = true
        skip_bucket_enforced_tls           = true
        skip_bucket_public_access_blocking = true
        skip_bucket_ssencryption           = true
      },
    ),
  ][local.is_remote ? 1 : 0]
}

terraform {
  # State contains the secrets of the Talos clusters.
  before_hook "private" {
    commands = ["init"]
    execute  = ["mkdir", "-p", "-m", "700", local.state_directory]
    if       = !local.is_remote
  }

  # Secrets are passed in the environment to keep them out of files and plans.
  extra_arguments "credentials" {
    commands = get_terraform_commands_that_need_vars()
    env_vars = local.credentials.environment
  }

  # Disable the shared plugin cache. One unit's first init briefly removes a provider that another unit is using, which then
  # fails with `failed to verify checksum` or crashes OpenTofu.
  extra_arguments "providers" {
    commands = ["init"]
    env_vars = { TF_PLUGIN_CACHE_DIR = "" }
  }

  # Wait for a concurrent apply to release the state lock instead of failing.
  extra_arguments "locks" {
    commands  = get_terraform_commands_that_need_locking()
    arguments = ["-lock-timeout=10m"]
  }
}
