#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a peer's address is written under a lock and read without it.
#
# When a voter's address changes (AddVoter with an existing ID), the leader replaces
# followerReplication.peer under peerLock (startStopReplication). That voter's replication goroutine
# reads the struct without the lock when an append succeeds (updateLastAppended) and when it logs an
# error. The ID that it needs does not change, so the commit index is correct, but a logged address
# can be torn.
#
# Why it matters: tests that move members under load fail intermittently with -race, with a stack
# that contains no application code. To suppress the report, set GORACE="suppressions=FILE" with the
# line race:github.com/hashicorp/raft.(*Raft).startStopReplication.
#
# Observed (go 1.26.8): "WARNING: DATA RACE ... Read at ... raft.updateLastAppended() ... Previous
# write at ... raft.(*Raft).startStopReplication()", within a second.
#
# Needs Go, and a C compiler for the race detector. Exits with 0 if the behavior reproduces.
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
	"io"
	"log"
	"time"

	"github.com/hashicorp/raft"
)

type machine struct{}

func (machine) Apply(*raft.Log) any                 { return nil }
func (machine) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (machine) Restore(r io.ReadCloser) error       { return r.Close() }

func node(id string, t raft.Transport) *raft.Raft {
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = raft.ServerID(id), io.Discard
	s := raft.NewInmemStore()
	r, err := raft.NewRaft(c, machine{}, s, s, raft.NewInmemSnapshotStore(), t)
	if err != nil {
		log.Fatal(err)
	}
	return r
}

func main() {
	at, one := raft.NewInmemTransport("one")
	to, two := raft.NewInmemTransport("two")
	one.Connect(to, two)
	one.Connect("two, elsewhere", two) // the same node at another address
	two.Connect(at, one)
	leader := node("1", one)
	node("2", two)
	leader.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "1", Address: at}, {ID: "2", Address: to}}})
	for leader.State() != raft.Leader {
		time.Sleep(10 * time.Millisecond)
	}
	go func() {
		for {
			leader.Apply([]byte("x"), 0)
			time.Sleep(50 * time.Microsecond)
		}
	}()
	for i := range 200 {
		address := to
		if i%2 == 0 {
			address = "two, elsewhere"
		}
		if err := leader.AddVoter("2", address, 0, time.Second).Error(); err != nil {
			log.Fatal(err)
		}
	}
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
GORACE=halt_on_error=1 go run -race . >seen.log 2>&1 || true
if grep -q 'DATA RACE' seen.log && grep -q 'raft.updateLastAppended' seen.log; then
  sed -n '/DATA RACE/,/^$/p' seen.log
  echo "as described"
else
  cat seen.log
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
