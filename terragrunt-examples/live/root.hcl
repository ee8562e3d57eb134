# Settings that all units share: the state backend, and the credentials that providers read from the environment.
#
# Terragrunt evaluates the locals of a unit and of its includes up to eight times in a run, and most other blocks twice. Files
# that are expensive to read are therefore read in the block that needs them.

terragrunt_version_constraint = ">= 1.0.0"

locals {
  live = dirname(find_in_parent_folders("root.hcl"))

  environment = read_terragrunt_config("${local.live}/common/environment.hcl").locals

  # Local state is never stored in .terragrunt-cache, which may be deleted at any time.
  state = merge(
    { directory = "${local.live}/.state" },
    read_terragrunt_config("${local.live}/common/state.hcl").locals, local.environment.overrides.state,
  )
  is_remote = local.state.bucket != ""

  # MinIO and Ceph refuse server-side encryption unless they have a KMS.
  is_encrypted = lookup(local.state, "encrypt", local.state.endpoint == "")

  unit      = trimprefix(get_terragrunt_dir(), "${local.live}/")
  is_etcd   = startswith(local.unit, "etcd/")
  files     = concat(["state", "ssh"], local.is_etcd ? ["etcd"] : ["clusters", "proxmox"])
  overrides = flatten([for file in local.files : lookup(local.environment.notes, file, [])])

  # Reading credentials.hcl may need the SOPS key. Add your own units here if they use Proxmox.
  proxmox_units = ["artifacts/registry", "clusters/[^/]+/compute", "common/[^/]+"]
  uses_proxmox = alltrue([
    can(regex("^(${join("|", local.proxmox_units)})$", local.unit)),
    contains(get_terraform_commands_that_need_vars(), get_terraform_command()),
  ])
  credentials = merge([
    for file in ["${local.live}/common/credentials.hcl"] : read_terragrunt_config(file).locals.environment if local.uses_proxmox
  ]...)
}

# Sets no input, but refuses unsupported settings.
inputs = read_terragrunt_config("${local.live}/common/units/unsupported.hcl").inputs

remote_state {
  backend = local.is_remote ? "s3" : "local"
  generate = {
    path      = "backend.tf"
    if_exists = "overwrite_terragrunt"
  }
  config = [
    {
      path = "${local.state.directory}/${path_relative_to_include("root")}/terraform.tfstate"
    },
    merge(
      {
        bucket       = local.state.bucket
        key          = "${path_relative_to_include("root")}/terraform.tfstate"
        region       = local.state.region
        encrypt      = local.is_encrypted
        use_lockfile = true
      },
      local.state.endpoint == "" ? {} : {
        endpoint                    = local.state.endpoint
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
    execute  = ["mkdir", "-p", "-m", "700", local.state.directory]
    if       = !local.is_remote
  }

  # Terragrunt 1.0 marks a changed source, but does not install the modules that it newly calls.
  before_hook "modules" {
    commands = get_terraform_commands_that_need_vars()
    execute  = ["sh", "-c", "[ ! -e .terragrunt-init-required ] || \"$TG_CTX_TF_PATH\" get >&2"]
  }

  before_hook "overrides" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2", "Note: the environment overrides settings: ${join(", ", local.overrides)}. A unit's own file still overrides those of common."]
    if       = length(local.overrides) > 0
  }

  # Secrets are passed in the environment to keep them out of files and plans.
  extra_arguments "credentials" {
    commands = get_terraform_commands_that_need_vars()
    env_vars = local.credentials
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
