package raftpatch

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A node that is low on disk space does not accept a leadership transfer. A node with a full disk
// does not request votes, nor does one that might be a copy.
func TestNodeWithoutSpaceDoesNotLead(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	yes, no := func() bool { return true }, func() bool { return false }
	diskOf(b).space.Low = true
	err := a.TimeoutNow(testAddress("b").Server(), b.LocalAddr(), &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse))
	if err == nil || !strings.Contains(err.Error(), errDiskLow.Error()) {
		t.Fatalf("got %v; want %q", err, errDiskLow)
	}
	asked := make(chan error, 1)
	ask := func() {
		asked <- a.RequestPreVote(testAddress("b").Server(), b.LocalAddr(), &raft.RequestPreVoteRequest{},
			new(raft.RequestPreVoteResponse))
	}
	diskOf(a).space.Full = true
	ask()
	if <-asked != errDiskFull {
		t.Fatal("it campaigns")
	}
	diskOf(a).space.Full, a.layer.Misplaced = false, yes
	ask()
	if <-asked != errMisplaced {
		t.Fatal("it campaigns")
	}
	a.layer.Misplaced = no
	go ask()
	request := <-b.Consumer()
	request.Respond(&raft.RequestPreVoteResponse{}, nil)
	require.NoError(t, <-asked)
}
