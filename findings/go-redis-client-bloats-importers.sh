#!/usr/bin/env bash
# redis/go-redis 9.24.1: every package that mentions redis.Client compiles thousands of methods again.
#
# The client has a weak pointer to itself. The compiler instantiates that generic type with the
# client's shape, and generates a wrapper for each of the shape's promoted methods: one for every
# Redis command. It does so in each package that sees the type. Version 9.21.0 has no such field.
#
# Why it matters: a package of three lines takes seconds to compile. A project pays that for each
# package that has a client, again for its tests, and again for the race detector.
#
# Observed (go 1.26.8), in the archive of a package with one function:
#
#   v9.21.0: under 200 functions
#   v9.24.1: over 3000 functions
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >finding.go <<'GO'
package finding

import "github.com/redis/go-redis/v9"

func Close(c *redis.Client) error { return c.Close() }
GO

describe() {
  local functions
  printf 'module finding\n\ngo 1.26\n\nrequire github.com/redis/go-redis/v9 %s\n' "$1" >go.mod
  go mod tidy >/dev/null 2>&1
  go build -o finding.a .
  functions=$(go tool nm finding.a | grep -c ' T ')
  if ((functions < 200)); then
    echo "$1: under 200 functions"
  elif ((functions > 3000)); then
    echo "$1: over 3000 functions"
  fi
}

out=$(describe v9.21.0 && describe v9.24.1)
echo "$out"
[[ $out = "v9.21.0: under 200 functions
v9.24.1: over 3000 functions" ]]
