#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a node grants a pre-vote for a term in which it has already voted for another
# candidate, and then refuses the vote.
#
# A pre-vote is meant to predict the vote, so that a node that cannot win does not start an election.
# requestPreVote compares the term and the log, but not the recorded vote. Its check for a known
# leader does not help, because a node has none in the middle of an election.
#
# Why it matters: a node whose timeout fires just before another's election is encouraged by that very
# candidate to vote for itself. With one of three nodes down, the vote is then split, and the cluster
# has no leader for another election timeout.
#
# Observed (go 1.26.8):
#   the node: Candidate, term 2
#   a rival's pre-vote for term 2 is granted: true
#   its vote for term 2 is granted: false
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

// Node a is real. The program makes it campaign, and then plays its rival b.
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
	must(peer.TimeoutNow("a", "a", &raft.TimeoutNowRequest{RPCHeader: header}, new(raft.TimeoutNowResponse)))
	time.Sleep(time.Second)
	fmt.Printf("the node: %v, term %d\n", node.State(), node.CurrentTerm())

	var preVote raft.RequestPreVoteResponse
	must(peer.RequestPreVote("a", "a", &raft.RequestPreVoteRequest{
		RPCHeader: header, Term: 2, LastLogIndex: 1, LastLogTerm: 1,
	}, &preVote))
	fmt.Println("a rival's pre-vote for term 2 is granted:", preVote.Granted)

	var vote raft.RequestVoteResponse
	must(peer.RequestVote("a", "a", &raft.RequestVoteRequest{
		RPCHeader: header, Term: 2, LastLogIndex: 1, LastLogTerm: 1,
	}, &vote))
	fmt.Println("its vote for term 2 is granted:", vote.Granted)
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'Candidate, term 2' seen.log || ! grep -q 'pre-vote .*: true' seen.log || ! grep -q 'its vote .*: false' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
