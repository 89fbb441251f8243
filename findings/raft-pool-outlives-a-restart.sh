#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a vote request to a running node fails if that node has restarted since
# the last request to it.
#
# NetworkTransport pools its connections without a time limit, and reads none of them while it is
# idle. A request on one that the peer has closed fails, and is not repeated on a new connection.
#
# Why it matters: a leader sends its next heartbeat within milliseconds, but a candidate asks each
# voter once per election. A former leader keeps its pool as a follower, so a restart of long ago
# costs it a vote in the next failover. A benchmark that starts a new cluster never sees that.
#
# Observed (go 1.26.8), whether a request reached the running peer:
# "at first: true, after its restart: false, repeated: true".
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
	"os/exec"
	"time"

	"github.com/hashicorp/raft"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func listen(address string) *raft.NetworkTransport {
	t, err := raft.NewTCPTransport(address, nil, 3, time.Minute, io.Discard)
	must(err)
	return t
}

// startVoter runs a voter in another process, and returns once it listens.
func startVoter(address string) (bound string, stop func()) {
	voter := exec.Command(os.Args[0], address)
	out, err := voter.StdoutPipe()
	must(err)
	must(voter.Start())
	_, err = fmt.Fscanln(out, &bound)
	must(err)
	return bound, func() {
		must(voter.Process.Kill())
		voter.Wait()
	}
}

func main() {
	if len(os.Args) > 1 {
		voter := listen(os.Args[1])
		fmt.Println(voter.LocalAddr())
		for rpc := range voter.Consumer() {
			rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
		}
	}
	candidate := listen("127.0.0.1:0")
	address, stop := startVoter("127.0.0.1:0")
	reaches := func() bool {
		request, response := &raft.RequestVoteRequest{Term: 2}, &raft.RequestVoteResponse{}
		return candidate.RequestVote("voter", raft.ServerAddress(address), request, response) == nil
	}
	first := reaches()
	stop()
	_, stop = startVoter(address)
	defer stop()
	time.Sleep(2 * time.Second)
	fmt.Printf("at first: %t, after its restart: %t, repeated: %t\n", first, reaches(), reaches())
}
END
go mod tidy 2>/dev/null
observed=$(go run .)
echo "$observed"
[[ $observed = "at first: true, after its restart: false, repeated: true" ]]
