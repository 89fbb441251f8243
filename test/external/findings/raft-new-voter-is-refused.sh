#!/usr/bin/env bash
# hashicorp/raft 1.7.3: after a membership change, a healthy quorum might never elect a leader.
#
# A node denies its vote to a candidate that is not a voter in the node's latest configuration
# (requestVote, requestPreVote). In Raft it votes for any candidate whose log is at least as up to
# date, because the node itself might have missed the change (Ongaro's thesis, 4.1). Here server 3
# is down while server 4 becomes a voter and server 2 is removed. Then server 1 fails. Two of the
# voters 1, 3 and 4 remain: 3 cannot win because its log is behind, and it rejects 4 as unknown.
#
# Why it matters: members are replaced right after a failure, which is when other nodes are likely
# to lag. Restarts do not help; only the return of server 1 does. A transport can prevent this by
# putting a known voter's ID in the vote request, while keeping the candidate's address, term and
# log position.
#
# Observed (go 1.26.8): no leader in 15 s. If server 3 stays up, the election takes under 3 s.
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

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (nothing) Restore(r io.ReadCloser) error       { return r.Close() }

type server struct {
	*raft.Raft
	way *raft.InmemTransport
}

func start(id raft.ServerID) server {
	_, way := raft.NewInmemTransport(raft.ServerAddress(id))
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = id, io.Discard
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(c, nothing{}, store, store, raft.NewInmemSnapshotStore(), way)
	must(err)
	return server{r, way}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// join lets servers reach each other.
func join(all ...server) {
	for _, a := range all {
		for _, b := range all {
			if a != b {
				a.way.Connect(b.way.LocalAddr(), b.way)
			}
		}
	}
}

// leader waits for one of the servers to lead.
func leader(within time.Duration, all ...server) (server, bool) {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, s := range all {
			if s.State() == raft.Leader {
				return s, true
			}
		}
	}
	return server{}, false
}

// try returns how long the last two voters take to elect a leader. If away is set, server 3 is down
// during the membership change.
func try(away bool) time.Duration {
	one, two, three, four := start("1"), start("2"), start("3"), start("4")
	must(one.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "1", Address: "1"}}}).Error())
	join(one, two, three)
	leader(time.Minute, one)
	must(one.AddVoter("2", "2", 0, 0).Error())
	must(one.AddVoter("3", "3", 0, 0).Error())
	must(one.Barrier(0).Error())
	if away {
		time.Sleep(time.Second) // let it catch up
		three.way.DisconnectAll()
		one.way.Disconnect("3")
		two.way.Disconnect("3")
	}
	join(one, two, four)
	if !away {
		join(one, two, three, four)
	}
	must(one.AddVoter("4", "4", 0, 0).Error())
	must(one.RemoveServer("2", 0, 0).Error())
	must(one.Barrier(0).Error())
	for _, s := range []server{one, two} { // one has failed, and two was removed
		s.way.DisconnectAll()
		three.way.Disconnect(s.way.LocalAddr())
		four.way.Disconnect(s.way.LocalAddr())
		must(s.Shutdown().Error())
	}
	join(three, four)
	began := time.Now()
	leader(15*time.Second, three, four)
	return time.Since(began)
}

func main() {
	knows, new := try(false), try(true)
	fmt.Println("server 3 knows of server 4:", knows.Round(100*time.Millisecond))
	fmt.Println("server 3 does not:", new.Round(100*time.Millisecond))
	if knows < 10*time.Second && new >= 15*time.Second {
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
