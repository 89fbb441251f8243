package raftpatch

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// slowPair returns a function that sends a heartbeat, its receiver, and the heartbeat timeout.
func slowPair(t *testing.T) (func(term uint64) (raft.AppendEntriesResponse, error), *Transport, time.Duration) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	a.layer.HeartbeatTimeout = time.Second
	return func(term uint64) (r raft.AppendEntriesResponse, err error) {
		err = a.AppendEntries(testAddress("b").Server(), b.LocalAddr(), heartbeatOf("a", term), &r)
		return r, err
	}, b, a.layer.HeartbeatTimeout
}

// Raft has contact within each lease, but no confirmation, and it still gets the real response.
// The second round trip needs the longer grace that the first one has earned.
func TestLateHeartbeatCountsAsContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		beat, b, timeout := slowPair(t)
		for _, roundTrip := range []time.Duration{timeout * 19 / 10, timeout * 29 / 10} {
			time.AfterFunc(roundTrip, func() {
				rpc := <-b.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Term: 8}, nil)
			})
			for term := uint64(7); term != 8; {
				began := time.Now()
				r, err := beat(7)
				require.NoError(t, err)
				require.True(t, !r.Success, "a late heartbeat confirms leadership")
				require.True(t, time.Since(began) < timeout, "the leader's lease has expired")
				term = r.Term
			}
		}
	})
}

func TestLostMemberGetsGraceOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		beat, b, timeout := slowPair(t)
		graceUntilFailure := func(term uint64) (grace time.Duration) {
			time.AfterFunc(5*timeout, func() {
				rpc := <-b.Consumer()
				rpc.Respond(new(raft.AppendEntriesResponse), errors.New("lost"))
			})
			for began := time.Now(); ; grace = time.Since(began) {
				if _, err := beat(term); err != nil {
					return grace
				}
			}
		}
		require.True(t, graceUntilFailure(7) == timeout, "the grace in a new term is wrong")
		require.True(t, graceUntilFailure(7) == 0, "a lost member counts as contact again")
		require.True(t, graceUntilFailure(8) == timeout, "the grace in a new term is wrong")
	})
}
