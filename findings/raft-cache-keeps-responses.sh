#!/usr/bin/env bash
# hashicorp/raft 1.7.3: raft.LogCache retains the Apply results of its cached entries.
#
# The leader passes the store pointers to the raft.Log inside each logFuture (dispatchLogs), and
# NewLogCache keeps those pointers. An interior pointer keeps the whole struct alive: the future,
# its response, and everything the response refers to, until the entry is evicted.
#
# Why it matters: if Apply returns more than a word (rows, a list of outcomes), the leader uses far
# more memory than its followers, and the heap profile blames the state machine. The workaround is
# to clear the response after reading it.
#
# Observed (go 1.26.8): after 100 entries with 1 MiB responses that were read and dropped, 100 MiB
# are live with a 512-entry cache, and almost nothing without one.
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.25

require github.com/hashicorp/raft v1.7.3
END
cat >main.go <<'END'
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"runtime"
	"time"

	"github.com/hashicorp/raft"
)

type machine struct{}

func (machine) Apply(*raft.Log) any                 { return make([]byte, 1<<20) }
func (machine) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (machine) Restore(r io.ReadCloser) error       { return r.Close() }

// kept returns the live MiB after 100 entries whose responses are unreferenced.
func kept(cached bool) uint64 {
	at, transport := raft.NewInmemTransport("")
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = "1", io.Discard
	disk := discarding{raft.NewInmemStore()}
	logs := raft.LogStore(disk)
	if cached {
		cache, err := raft.NewLogCache(512, disk)
		if err != nil {
			log.Fatal(err)
		}
		logs = cache
	}
	r, err := raft.NewRaft(c, machine{}, logs, disk.InmemStore, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		log.Fatal(err)
	}
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "1", Address: at}}})
	for r.State() != raft.Leader {
		time.Sleep(10 * time.Millisecond)
	}
	for range 100 {
		if err := r.Apply([]byte("x"), 0).Error(); err != nil {
			log.Fatal(err)
		}
	}
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	r.Shutdown().Error()
	runtime.KeepAlive(logs)
	return m.HeapAlloc >> 20
}

// discarding copies entries, as an on-disk store does.
type discarding struct{ *raft.InmemStore }

func (d discarding) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d discarding) StoreLogs(logs []*raft.Log) error {
	var copies []*raft.Log
	for _, l := range logs {
		own := *l
		copies = append(copies, &own)
	}
	return d.InmemStore.StoreLogs(copies)
}

func main() {
	without, with := kept(false), kept(true)
	fmt.Printf("live after 100 responses of 1 MiB: %d MiB without a cache, %d MiB with one\n", without, with)
	if without > 20 || with < 90 {
		fmt.Println("not reproduced")
		os.Exit(1)
	}
}
END
go mod tidy >/dev/null 2>&1
go run .
