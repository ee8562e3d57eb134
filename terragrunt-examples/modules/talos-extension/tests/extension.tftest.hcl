variables {
  repository        = "registry.example.org/infra/talos-frr-extension"
  extension_version = "v1.0.18"
}

run "the_tag_is_the_version_and_the_content" {
  command = plan
  assert {
    condition     = can(regex("^registry[.]example[.]org/infra/talos-frr-extension:v1[.]0[.]18-[0-9a-f]{8}$", output.extension_image))
    error_message = output.extension_image
  }
}

run "another_engine_is_refused" {
  command = plan
  variables {
    engine = "rkt"
  }
  expect_failures = [var.engine]
}

# Talos creates a missing mount source, and fails the service if that is in the read-only root. It mounts configuration files
# into the container by itself.
run "the_service_mounts_nothing_from_the_host" {
  command = plan
  assert {
    condition     = !can(yamldecode(file("${local.context}/frr.yaml")).container.mounts)
    error_message = "frr.yaml must have no mounts"
  }
}
