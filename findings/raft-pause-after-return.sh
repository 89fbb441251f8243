#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a follower that comes back can get no entries for up to ten more seconds.
#
# The leader doubles its backoff between attempts to replicate to an unresponsive follower, up to
# 10.24 s (replicateTo, backoff). Heartbeats have their own backoff and soon succeed again, but that
# does not reset the replication backoff, during which the follower does not count toward commits.
#
# Why it matters: if one of three nodes returns and another fails right after, there is a quorum and
# a leader, yet nothing commits. A rolling restart causes this if it waits only until each node
# responds. A transport can prevent it by blocking an attempt until a heartbeat succeeds, instead of
# failing it repeatedly.
#
# Observed (go 1.26.8): a follower is down for 13 s and back for one; then the other follower fails,
# and the next Apply takes 7.5 s.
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

type machine struct{}

func (machine) Apply(*raft.Log) any                 { return nil }
func (machine) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (machine) Restore(r io.ReadCloser) error       { return r.Close() }

func main() {
	ids := []string{"1", "2", "3"}
	ways := make(map[string]*raft.InmemTransport)
	var members raft.Configuration
	for _, id := range ids {
		_, ways[id] = raft.NewInmemTransport(raft.ServerAddress(id))
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	// connect connects a node to its peers, or partitions it from them.
	connect := func(id string, joined bool) {
		for _, other := range ids {
			if other == id {
				continue
			}
			if joined {
				ways[id].Connect(raft.ServerAddress(other), ways[other])
				ways[other].Connect(raft.ServerAddress(id), ways[id])
			} else {
				ways[id].Disconnect(raft.ServerAddress(other))
				ways[other].Disconnect(raft.ServerAddress(id))
			}
		}
	}
	var nodes []*raft.Raft
	for _, id := range ids {
		connect(id, true)
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput = raft.ServerID(id), io.Discard
		s := raft.NewInmemStore()
		r, err := raft.NewRaft(c, machine{}, s, s, raft.NewInmemSnapshotStore(), ways[id])
		if err != nil {
			log.Fatal(err)
		}
		nodes = append(nodes, r)
	}
	if err := nodes[0].BootstrapCluster(members).Error(); err != nil {
		log.Fatal(err)
	}
	var leader *raft.Raft
	var followers []string
	for leader == nil {
		time.Sleep(10 * time.Millisecond)
		followers = nil
		for i, r := range nodes {
			if r.State() == raft.Leader {
				leader = r
			} else {
				followers = append(followers, ids[i])
			}
		}
	}
	apply := func() time.Duration {
		began := time.Now()
		if err := leader.Apply([]byte("x"), 0).Error(); err != nil {
			log.Fatal(err)
		}
		return time.Since(began)
	}
	fmt.Println("all nodes up:", apply().Round(time.Millisecond))
	connect(followers[0], false)
	time.Sleep(13 * time.Second)
	connect(followers[0], true)
	time.Sleep(time.Second)
	connect(followers[1], false)
	took := apply()
	fmt.Println("one back, another down:", took.Round(100*time.Millisecond))
	if took > 3*time.Second {
		fmt.Println("as described")
	}
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'as described' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
