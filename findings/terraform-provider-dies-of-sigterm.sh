#!/usr/bin/env bash
# Terraform 1.15.5 and OpenTofu 1.11.5: SIGTERM is a graceful stop only if the providers do not get it.
#
# Both programs treat SIGTERM like SIGINT, and ask their providers to stop. The providers share their
# process group, and ignore only SIGINT.
#
# Why it matters: timeout(1) and systemd's default KillMode send SIGTERM to the providers
# too. A dead provider cannot report the resource that it was creating.
#
# Observed with hashicorp/time 0.14.0: after SIGTERM for the program alone, or SIGINT for its group, the
# provider responds with "context canceled". After SIGTERM for the group, "Plugin did not respond".
#
# Needs micromamba. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge terraform=1.15.5 opentofu=1.11.5 terraform-provider-time=0.14.0
export CHECKPOINT_DISABLE=1 TF_CLI_CONFIG_FILE=/dev/null
echo 'terraform {
  required_providers { time = { source = "registry.terraform.io/hashicorp/time" } }
}
resource "time_sleep" "slow" { create_duration = "1m" }' >main.tf

# stop SIGNAL PREFIX TEXT: signals an apply, or its group if PREFIX is "-", and expects it to print TEXT.
stop() {
  : >out
  setsid "env/bin/$program" apply -no-color -auto-approve >out 2>&1 &
  until grep -q Creating out; do
    kill -0 $!
    sleep 0.2
  done
  sleep 2
  kill -s "$1" -- "$2$!"
  wait $! || true
  echo -n "$program, $1${2:+ for the group}: "
  grep -m1 "$3" out
}

for program in terraform tofu; do
  "env/bin/$program" init -plugin-dir=env/plugins >/dev/null
  stop TERM "" "context canceled"
  stop INT - "context canceled"
  stop TERM - "Plugin did not respond"
done
