run "a_generated_hostname_document_is_patched" {
  command = plan
  module {
    source = "./hostname"
  }
  variables {
    generated = "version: v1alpha1\n---\napiVersion: v1alpha1\nkind: HostnameConfig\nauto: stable\n"
    names     = ["solcp01"]
  }
  assert {
    condition     = yamldecode(output.patches["solcp01"]) == { apiVersion = "v1alpha1", kind = "HostnameConfig", auto = "off", hostname = "solcp01" }
    error_message = output.patches["solcp01"]
  }
}
