#!/usr/bin/env bash
# etcd 3.7.1, Go client: a partitioned holder's Session.Done can fire after its successor has the lock.
#
# The client counts a lease's TTL from the last keep-alive response, with no safety margin, and looks
# for expired leases once a second. The server looks twice a second. No pause and no clock error is
# involved. This script partitions twenty holders, whose timers have different phases.
#
# Why it matters: selecting on Session.Done does not make concurrency.Mutex exclusive, so writes need
# fencing. A server that speaks etcd's protocol has to keep a lease for over a second after its TTL
# to protect such clients, as lockd does.
#
# Observed (go 1.26.8): 7 of 20 holders were not notified within 50 ms of their successor's start.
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
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A link discards what its client sends once it is cut.
type link struct {
	net.Conn
	cut *atomic.Bool
}

func (l link) Write(b []byte) (int, error) {
	if l.cut.Load() {
		return len(b), nil
	}
	return l.Conn.Write(b)
}

// lock returns the session of a new client, once that holds the lock.
func lock(address, name string, cut *atomic.Bool) *concurrency.Session {
	dial := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
		conn, err := net.Dial("tcp", address)
		return link{conn, cut}, err
	})
	client := must(clientv3.New(clientv3.Config{
		Endpoints: []string{address}, DialOptions: []grpc.DialOption{dial}, Logger: zap.NewNop()}))
	session := must(concurrency.NewSession(client, concurrency.WithTTL(3)))
	must(0, concurrency.NewMutex(session, name).Lock(context.Background()))
	return session
}

func main() {
	config, anyPort := embed.NewConfig(), []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	config.Dir, config.LogLevel, config.ListenClientUrls, config.ListenPeerUrls = "data", "panic", anyPort, anyPort
	server := must(embed.StartEtcd(config))
	<-server.Server.ReadyNotify()
	address := server.Clients[0].Addr().String()

	var overlaps atomic.Int32
	var all sync.WaitGroup
	for i := range 20 {
		time.Sleep(70 * time.Millisecond)
		all.Go(func() {
			var cut atomic.Bool
			holder := lock(address, fmt.Sprint("lock", i), &cut)
			time.Sleep(time.Second + time.Duration(i)*150*time.Millisecond)
			cut.Store(true)
			lock(address, fmt.Sprint("lock", i), new(atomic.Bool))
			select {
			case <-holder.Done():
			case <-time.After(50 * time.Millisecond):
				overlaps.Add(1)
			}
		})
	}
	all.Wait()
	fmt.Println(overlaps.Load(), "of 20 holders were not notified within 50 ms of their successor's start")
	if overlaps.Load() == 0 {
		os.Exit(1)
	}
}
END
go run -mod=mod . 2> >(grep -v '^go: ' >&2)
