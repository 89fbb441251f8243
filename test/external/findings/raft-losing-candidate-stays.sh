#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a candidate that TimeoutNow has started does not step down for the winner of
# its own term, and ignores the next TimeoutNow.
#
# The Raft paper (section 5.2) has a candidate return to the follower state when it gets entries from
# a leader of the same term. appendEntries skips that while candidateFromLeadershipTransfer is set,
# so the node stores the entries and names the leader, but remains a candidate until its election
# times out. A further TimeoutNow succeeds, yet starts no election: it only sets the same state.
#
# Why it matters: if two nodes are told to campaign together, the loser cannot take over on request
# for up to two election timeouts, and its state contradicts its leader in metrics and health checks.
#
# Observed (go 1.26.8):
#   after entries from the winner: Candidate, term 2, leader "b"
#   after another TimeoutNow: Candidate, term 2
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

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Node a is real. The program plays b, which wins the election with the vote of c.
func main() {
	_, own := raft.NewInmemTransport("a")
	_, peer := raft.NewInmemTransport("b")
	peer.Connect("a", own)
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "a", io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout = time.Minute, time.Minute
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	members := raft.Configuration{Servers: []raft.Server{
		{ID: "a", Address: "a"}, {ID: "b", Address: "b"}, {ID: "c", Address: "c"},
	}}
	must(raft.BootstrapCluster(config, store, store, snapshots, own, members))
	node, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, snapshots, own)
	must(err)

	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("b"), Addr: []byte("b")}
	campaign := func() {
		must(peer.TimeoutNow("a", "a", &raft.TimeoutNowRequest{RPCHeader: header}, new(raft.TimeoutNowResponse)))
		time.Sleep(time.Second)
	}
	campaign()
	must(peer.AppendEntries("a", "a", &raft.AppendEntriesRequest{
		RPCHeader: header, Term: 2, PrevLogEntry: 1, PrevLogTerm: 1,
		Entries: []*raft.Log{{Index: 2, Term: 2, Type: raft.LogNoop}},
	}, new(raft.AppendEntriesResponse)))
	_, leader := node.LeaderWithID()
	fmt.Printf("after entries from the winner: %v, term %d, leader %q\n", node.State(), node.CurrentTerm(), leader)
	campaign()
	fmt.Printf("after another TimeoutNow: %v, term %d\n", node.State(), node.CurrentTerm())
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'winner: Candidate, term 2, leader "b"' seen.log || ! grep -q 'TimeoutNow: Candidate, term 2' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
