terraform {
  backend "http" {}
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}

# The source is a named pipe, so the test decides when the provider finishes.
resource "local_file" "slow" {
  source   = "pipe"
  filename = "created"
}
