# Prevents applying a saved plan that contains mock outputs. Terragrunt passes no mocks to a direct apply, but a saved plan
# keeps the values that it was created with.

terraform {
  required_version = ">= 1.11"
}

variable "values" {
  description = "Dependency outputs to check for mock values."
  type        = list(string)
}

locals {
  mocks = [for value in var.values : value if strcontains(coalesce(value, "-"), "mock-")]
}

# Exists only in plans with mocks. Its id is unknown until apply, so the postcondition is evaluated only then.
resource "terraform_data" "mock" {
  count = length(local.mocks) > 0 ? 1 : 0

  lifecycle {
    postcondition {
      condition     = self.id == ""
      error_message = "This plan was created before its dependencies existed and contains mock values: ${join(", ", local.mocks)}. Apply the dependencies, then plan again."
    }
  }
}
