#!/usr/bin/env bash
# alicebob/miniredis 2.41.0 (gopher-lua 1.1.1): a loop whose limit is a script argument fails.
#
# ARGV and KEYS are strings. Redis's Lua (5.1) coerces numeric strings in the bounds of a numeric
# "for". gopher-lua, which runs scripts in miniredis and other Redis substitutes written in Go, does
# not.
#
# Why it matters: clients rely on the coercion. Redisson 4.7 renews read locks with a script that
# loops from 1 to a count in ARGV. Against such a substitute the renewal fails, and the lock expires
# under an active reader. A program that embeds gopher-lua must convert the three bounds itself;
# tonumber(ARGV[1]) in the script also works.
#
# Observed (go 1.26.8): "for statement limit must be a number". redis-server 7.0.15 returns 6 for
# the same command.
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'MOD'
module finding

go 1.25

require (
	github.com/alicebob/miniredis/v2 v2.41.0
	github.com/yuin/gopher-lua v1.1.1
)
MOD
cat >main.go <<'GO'
package main

import (
	"bufio"
	"fmt"
	"net"

	"github.com/alicebob/miniredis/v2"
)

func main() {
	server, err := miniredis.Run()
	if err != nil {
		panic(err)
	}
	defer server.Close()
	c, err := net.Dial("tcp", server.Addr())
	if err != nil {
		panic(err)
	}
	script := "local sum = 0 for i = 1, ARGV[1] do sum = sum + i end return sum"
	fmt.Fprintf(c, "*4\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n0\r\n$1\r\n3\r\n", len(script), script)
	answer, err := bufio.NewReader(c).ReadString('\n')
	fmt.Print(answer, err, "\n")
}
GO
go mod tidy >/dev/null 2>&1
out=$(go run .)
echo "$out"
grep -q "for statement limit must be a number" <<<"$out"
