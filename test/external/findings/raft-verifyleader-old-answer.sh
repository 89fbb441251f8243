#!/usr/bin/env bash
# hashicorp/raft 1.7.3: VerifyLeader can be satisfied by a response that a follower sent before the
# call.
#
# VerifyLeader is meant for reads: it confirms that a quorum still follows this leader. But it
# counts the next response to any heartbeat, even one sent earlier. Between that response and the
# call, the follower might have voted for a new leader, which might have acknowledged writes. A read
# after VerifyLeader then misses those writes.
#
# Why it matters: the leader's lease normally expires before a new leader can be elected, but not if
# the leader's process is paused with such a response unread in its socket. Linearizable reads must
# either number their heartbeats or go through the log.
#
# Observed (go 1.26.8): "confirmed by the stale response: true".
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
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (nothing) Restore(r io.ReadCloser) error       { return r.Close() }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

var (
	delay   atomic.Bool           // delay the next heartbeat response
	delayed = make(chan raft.RPC) // that heartbeat
	later   atomic.Bool           // the follower has voted for a new leader and is unreachable from this one
)

// follow simulates a server that follows any leader.
func follow(requests <-chan raft.RPC) {
	for r := range requests {
		switch q := r.Command.(type) {
		case *raft.RequestPreVoteRequest:
			r.Respond(&raft.RequestPreVoteResponse{Term: q.Term, Granted: true}, nil)
		case *raft.RequestVoteRequest:
			r.Respond(&raft.RequestVoteResponse{Term: q.Term, Granted: true}, nil)
		case *raft.AppendEntriesRequest:
			heartbeat := q.PrevLogEntry == 0 && len(q.Entries) == 0
			switch {
			case later.Load():
				// partitioned from this leader
			case heartbeat && delay.CompareAndSwap(true, false):
				delayed <- r
			default:
				r.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: true, LastLog: q.PrevLogEntry + uint64(len(q.Entries))}, nil)
			}
		}
	}
}

func main() {
	_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	_, follower := raft.NewInmemTransport("follower")
	leader.Connect("follower", follower)
	go follow(follower.Consumer())
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = "leader", io.Discard
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	var all raft.Configuration
	for _, id := range []string{"leader", "follower", "down"} {
		all.Servers = append(all.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	must(raft.BootstrapCluster(c, store, store, snapshots, leader, all))
	r, err := raft.NewRaft(c, nothing{}, store, store, snapshots, leader)
	must(err)
	for r.State() != raft.Leader {
		time.Sleep(10 * time.Millisecond)
	}
	must(r.Barrier(time.Minute).Error())

	delay.Store(true)
	heartbeat := <-delayed // the follower has responded, and then votes for a new leader
	later.Store(true)
	verified := r.VerifyLeader()
	time.Sleep(50 * time.Millisecond) // raft has registered the request
	heartbeat.Respond(&raft.AppendEntriesResponse{Term: r.CurrentTerm(), Success: true}, nil)
	fmt.Println("confirmed by the stale response:", verified.Error() == nil)
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'stale response: true' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
