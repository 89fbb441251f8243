#!/usr/bin/env bash
# etcd 3.7.1: a leader that resumes from a pause can revoke leases that its successor has renewed.
#
# Three members run with default settings. The leader is paused for longer than the leases' TTL,
# while their client keeps renewing them with the other two. When it resumes, it finds them expired
# by its own count, and its revocations can reach the new leader as ordinary proposals. etcd's issue
# 15247 describes this for a stalled disk. Its fix checks the leadership first, but skips the check
# if Raft has ticked recently (ensureLeadership), which a resumed process can do before it learns of
# the new term. It is a race, so the script tries up to 20 times.
#
# Why it matters: a successful keep-alive does not promise that a lease lasts for its TTL. So no
# margin in a client makes a lock on etcd exclusive when one server is paused. Writes need fencing.
#
# Observed: all 100 leases ended early, after the second or third pause, in three runs of three.
#
# Needs Go. Builds etcd, which takes minutes the first time. Exits with 0 if the behavior
# reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.26.0

require go.etcd.io/etcd/server/v3 v3.7.1
END
cat >main.go <<'END'
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdmain"
	"go.uber.org/zap"
)

const leases, ttl = 100, 8 * time.Second

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func freeURL() string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	return "http://" + l.Addr().String()
}

func connect(urls ...string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: urls, Logger: zap.NewNop()}))
}

func leader(urls []string) int {
	client := connect(urls...)
	defer client.Close()
	for range 100 {
		for i, url := range urls {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			status, err := client.Status(ctx, url)
			cancel()
			if err == nil && status.Leader == status.Header.MemberId {
				return i
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	panic("no leader")
}

// round returns how many leases were gone less than half a TTL after a successful renewal was sent.
func round(members []*exec.Cmd, urls []string) (early int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	old := leader(urls)
	client := connect(urls[(old+1)%3], urls[(old+2)%3])
	defer client.Close()
	renewed := make(map[clientv3.LeaseID]time.Time)
	for range leases {
		renewed[must(client.Grant(ctx, int64(ttl.Seconds()))).ID] = time.Time{}
	}
	must(0, members[old].Process.Signal(syscall.SIGSTOP))
	for end := time.Now().Add(ttl + time.Second); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		brief, cancel := context.WithTimeout(ctx, time.Second)
		for id := range renewed {
			sent := time.Now()
			if _, err := client.KeepAliveOnce(brief, id); err == nil {
				renewed[id] = sent
			}
		}
		cancel()
	}
	must(0, members[old].Process.Signal(syscall.SIGCONT))
	time.Sleep(1500 * time.Millisecond)
	for id, sent := range renewed {
		if left, err := client.TimeToLive(ctx, id); err == nil && left.TTL < 0 && time.Since(sent) < ttl/2 {
			early++
		}
	}
	return early
}

func reproduces() bool {
	urls, peers := []string{freeURL(), freeURL(), freeURL()}, []string{freeURL(), freeURL(), freeURL()}
	var cluster []string
	for i, peer := range peers {
		cluster = append(cluster, fmt.Sprintf("m%d=%s", i, peer))
	}
	var members []*exec.Cmd
	for i := range urls {
		member := exec.Command(os.Args[0], fmt.Sprint("--name=m", i), "--initial-cluster", strings.Join(cluster, ","),
			"--listen-client-urls", urls[i], "--advertise-client-urls", urls[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i])
		must(0, member.Start())
		defer member.Process.Kill()
		members = append(members, member)
	}
	for n := 1; n <= 20; n++ {
		if early := round(members, urls); early > 0 {
			fmt.Printf("pause %d: %d of %d leases ended within half a TTL of their renewal\n", n, early, leases)
			return true
		}
	}
	return false
}

func main() {
	if len(os.Args) > 1 {
		etcdmain.Main(os.Args)
	} else if !reproduces() {
		fmt.Println("no lease ended early")
		os.Exit(1)
	}
}
END
go run -mod=mod . 2> >(grep -v '^go: ' >&2)
