#!/usr/bin/env bash
# redis/go-redis 9.24.1: an AutoPipeliner ignores a command's context, even with ContextTimeoutEnabled.
#
# The client itself does not send a command whose deadline has passed, and stops waiting for a reply
# at the deadline. Its AutoPipeliner has the same methods, but sends the command anyway, and waits
# for as long as the server takes. That is so in both its half-duplex and its full-duplex mode.
# The README says that a queued command's context is not honored, but not that an expired one is queued.
#
# Why it matters: a lock library that switches to it for speed loses its timeouts. SET NX can take a
# lock after its caller's deadline, and a slow server blocks the caller past it.
#
# Observed (go 1.26.8, redis-server 7.0.15), with writes paused for a second and a deadline of 0.1 s:
#
#   client: expired call sets the key: false; slow call times out: true
#   half duplex: expired call sets the key: true; slow call times out: false
#   full duplex: expired call sets the key: true; slow call times out: false
#
# Needs Go and redis-server. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
cd "$dir"
redis-server --port 0 --unixsocket "$dir/socket" --save '' >/dev/null &
server=$!
trap 'kill "$server"; rm -rf "$dir"' EXIT
cat >go.mod <<'MOD'
module finding

go 1.26

require github.com/redis/go-redis/v9 v9.24.1
MOD
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect() *redis.Client {
	return redis.NewClient(&redis.Options{Network: "unix", Addr: os.Args[1], ContextTimeoutEnabled: true})
}

func try(name string, c redis.Cmdable) {
	ctx, admin := context.Background(), connect()
	check(c.Ping(ctx).Err())
	expired, cancel := context.WithTimeout(ctx, -time.Second)
	defer cancel()
	c.SetNX(expired, name, "holder", time.Minute)
	set := admin.Exists(ctx, name).Val() == 1

	check(admin.Do(ctx, "CLIENT", "PAUSE", 1000, "WRITE").Err())
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	err := c.SetNX(short, name+" 2", "holder", time.Minute).Err()
	check(admin.ClientUnpause(ctx).Err())
	fmt.Printf("%s: expired call sets the key: %t; slow call times out: %t\n", name, set, err != nil)
}

func main() {
	try("client", connect())
	half, err := connect().AutoPipeline()
	check(err)
	try("half duplex", half)
	full, err := connect().AutoPipelineWithOptions(&redis.AutoPipelineOptions{FullDuplex: true})
	check(err)
	try("full duplex", full)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
GO
go mod tidy >/dev/null 2>&1
out=$(go run . "$dir/socket")
echo "$out"
[[ $out = "client: expired call sets the key: false; slow call times out: true
half duplex: expired call sets the key: true; slow call times out: false
full duplex: expired call sets the key: true; slow call times out: false" ]]
