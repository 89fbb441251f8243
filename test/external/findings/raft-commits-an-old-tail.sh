#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a follower can apply an entry that was never committed.
#
# AppendEntries carries the leader's commit index. In Raft, a follower caps it at the last entry of
# the request (Ongaro's thesis, figure 3.1), because only that prefix is known to match the leader's
# log. This library caps it at the end of the follower's own log, which can still contain entries
# from a deposed leader.
#
# Why it matters: a leader sends such a request when it reads its last index, backs off after a
# failed attempt, and only then reads its commit index (replicateTo); or when a follower that is out
# of space cannot truncate its log and is sent ever older entries. The nodes' states then diverge. A
# transport can prevent this by capping the commit index at the request's last entry.
#
# Observed (go 1.26.8): "the follower has applied: lost".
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
	"time"

	"github.com/hashicorp/raft"
)

type applied chan string

func (a applied) Apply(l *raft.Log) any               { a <- string(l.Data); return nil }
func (applied) Snapshot() (raft.FSMSnapshot, error)   { return nil, io.EOF }
func (applied) Restore(r io.ReadCloser) error         { return r.Close() }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	// A follower of two successive leaders, both simulated by this program.
	_, way := raft.NewInmemTransport("follower")
	_, leader := raft.NewInmemTransport("leader")
	leader.Connect("follower", way)
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = "follower", io.Discard
	c.HeartbeatTimeout, c.ElectionTimeout = time.Minute, time.Minute
	store, snapshots, machine := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), make(applied, 9)
	var all raft.Configuration
	for _, id := range []string{"follower", "leader", "other"} {
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	must(raft.BootstrapCluster(c, store, store, snapshots, way, all))
	_, err := raft.NewRaft(c, machine, store, store, snapshots, way)
	must(err)
	send := func(q raft.AppendEntriesRequest) {
		q.RPCHeader = raft.RPCHeader{ProtocolVersion: 3, ID: []byte("leader"), Addr: []byte("leader")}
		q.PrevLogEntry, q.PrevLogTerm = 1, 1 // the configuration entry
		var a raft.AppendEntriesResponse
		if must(leader.AppendEntries("follower", "follower", &q, &a)); !a.Success {
			log.Fatalf("refused: %+v", a)
		}
	}

	// The leader of term 2 writes an entry and is deposed before any other server stores it.
	send(raft.AppendEntriesRequest{Term: 2, LeaderCommitIndex: 1, Entries: []*raft.Log{{Index: 2, Term: 2, Data: []byte("lost")}}})
	// The leader of term 3 has committed a different entry at that index with the third server, but
	// has not sent it to this follower yet.
	send(raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 2})
	select {
	case what := <-machine:
		fmt.Println("the follower has applied:", what)
	case <-time.After(2 * time.Second):
		fmt.Println("the follower has applied nothing")
	}
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'applied: lost' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
