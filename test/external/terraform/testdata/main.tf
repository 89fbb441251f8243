terraform {
  backend "http" {}
  required_providers {
    time = { source = "registry.terraform.io/hashicorp/time" }
  }
}

resource "time_static" "finished" {}

resource "time_sleep" "slow" {
  create_duration = "5m"
  depends_on      = [time_static.finished]
}
