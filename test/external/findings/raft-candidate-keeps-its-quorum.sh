#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a candidate can win an election with two of five votes.
#
# A candidate computes its quorum before the pre-vote, but requests votes from the voters that it
# knows afterwards. A leader's entries make it a follower in between, whereas a leader's snapshot of
# the same term does not. If that snapshot adds voters, the candidate still needs only a majority of
# the old ones, and it can get those votes from the new ones.
#
# Why it matters: such a leader need not have the committed entries, and overwrites them. A
# transport can prevent this by sending no vote request if the configuration or the last entry has
# changed since the pre-vote.
#
# Observed (go 1.26.8): "state: Leader, with 2 votes of 5 voters".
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
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

type empty struct{}

func (empty) Apply(*raft.Log) any                 { return nil }
func (empty) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (empty) Restore(r io.ReadCloser) error       { return r.Close() }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func voters(ids ...string) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

func main() {
	// x is a real server. This program plays the leader a, the voter b and the new voter e.
	_, x := raft.NewInmemTransportWithTimeout("x", time.Minute)
	_, a := raft.NewInmemTransport("a")
	_, b := raft.NewInmemTransport("b")
	_, e := raft.NewInmemTransport("e")
	a.Connect("x", x)
	x.Connect("b", b)
	x.Connect("e", e)
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput, c.ElectionTimeout = "x", io.Discard, time.Minute
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	must(raft.BootstrapCluster(c, store, store, snapshots, x, voters("a", "b", "x")))
	server, err := raft.NewRaft(c, empty{}, store, store, snapshots, x)
	must(err)

	// x times out. While b's pre-vote is on its way, the leader's snapshot arrives.
	preVote := <-b.Consumer()
	var installed raft.InstallSnapshotResponse
	must(a.InstallSnapshot("x", "x", &raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("a")},
		SnapshotVersion: 1, Term: 1, LastLogIndex: 9, LastLogTerm: 1, Size: 5,
		Configuration: raft.EncodeConfiguration(voters("a", "b", "x", "d", "e")), ConfigurationIndex: 8,
	}, &installed, strings.NewReader("state")))
	preVote.Respond(&raft.RequestPreVoteResponse{Term: 2, Granted: true}, nil)

	// Only e votes for x.
	select {
	case vote := <-e.Consumer():
		vote.Respond(&raft.RequestVoteResponse{Term: 2, Granted: true}, nil)
	case <-time.After(2 * time.Second):
	}
	select {
	case <-server.LeaderCh():
	case <-time.After(2 * time.Second):
	}
	all := server.GetConfiguration().Configuration().Servers
	fmt.Printf("state: %v, with 2 votes of %d voters\n", server.State(), len(all))
}
END
go mod tidy >tidy.log 2>&1 || { cat tidy.log; exit 1; }
go run . 2>&1 | tee seen.log
if ! grep -q 'state: Leader, with 2 votes of 5 voters' seen.log; then
  echo "not reproduced: fixed in a newer raft?"
  exit 1
fi
