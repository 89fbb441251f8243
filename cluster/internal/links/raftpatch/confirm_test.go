package raftpatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// A leader is confirmed only by responses to heartbeats sent after the call, from voters that
// follow it in its term.
func TestOnlyLaterResponsesConfirm(t *testing.T) {
	two := newTransports(t, "a", "b")
	a, b := two[0], two[1]
	a.layer.Leads = func(term uint64) bool { return term == 7 }
	follows := &raft.AppendEntriesResponse{Term: 7, Success: true}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ask := func(term uint64) <-chan bool {
		before, confirmed := a.confirms.number, make(chan bool, 1)
		go func() { confirmed <- a.Confirm(ctx, term) }()
		clustertest.Eventually(t, "the question is open", func() bool {
			a.confirms.mu.Lock()
			defer a.confirms.mu.Unlock()
			return a.confirms.number > before
		})
		return confirmed
	}

	ask(7)
	earlier := <-b.Consumer()
	second := ask(7)
	earlier.Respond(follows, nil)
	later := <-b.Consumer()
	if len(second) > 0 {
		t.Error("confirmed by an answer that was asked for before")
	}
	later.Respond(follows, nil)
	if !<-second {
		t.Error("not confirmed")
	}

	third := ask(7)
	refused := <-b.Consumer()
	refused.Respond(&raft.AppendEntriesResponse{Term: 8}, nil)
	fourth := ask(6) // it does not lead there
	cancel()
	if <-third || <-fourth {
		t.Error("confirmed, though another leader may have been elected")
	}
}

// Of the voters b, c and d, only b still follows a, which is not a voter.
//
//fault:read-counts-a-non-voter
func TestNonVoterDoesNotConfirmItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTransports(t, "a", "b", "c", "d")
		a := all[0]
		setMembers(t, a, append(voters("b", "c", "d"), nonVoter("a"))...)
		for i, term := range []uint64{7, 8, 8} {
			go func() {
				rpc := <-all[i+1].Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Term: term, Success: term == 7}, nil)
			}()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if a.Confirm(ctx, 7) {
			t.Error("confirmed by one of three voters")
		}
	})
}

// An unreachable voter is not retried for every read.
func TestDeadVoterIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTransports(t, "a", "b")[0]
		var calls atomic.Int32
		a.layer.Options.Dial = func(context.Context, member.ServerAddress) (*transport.Conn, error) {
			calls.Add(1)
			return nil, errors.New("connection refused")
		}
		for range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			if a.Confirm(ctx, 7) {
				t.Error("confirmed without a response")
			}
			cancel()
		}
		if n := calls.Load(); n < 1 || n > 4 {
			t.Errorf("called %d times in 100 ms", n)
		}
	})
}

// follow has a transport confirm term 7 until it is muted, and counts its heartbeats.
func follow(t *testing.T, tr *Transport) (asked *atomic.Int32, mute *atomic.Bool) {
	asked, mute = new(atomic.Int32), new(atomic.Bool)
	go func() {
		for {
			select {
			case rpc := <-tr.Consumer():
				asked.Add(1)
				if !mute.Load() {
					rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
	return asked, mute
}

//fault:read-awaits-one-voter
func TestReadsAskOnlyAQuorumUntilItIsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTransports(t, "a", "b", "c")
		all[0].layer.Leads = func(uint64) bool { return true }
		confirm := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*hedgeAfter)
			defer cancel()
			defer synctest.Wait()
			return all[0].Confirm(ctx, 7)
		}
		askedB, muteB := follow(t, all[1])
		askedC, muteC := follow(t, all[2])
		for range 10 {
			require.True(t, confirm())
		}
		require.ElementsMatch(t, []int32{1, 10}, []int32{askedB.Load(), askedC.Load()})
		muteB.Store(askedB.Load() == 10)
		muteC.Store(askedC.Load() == 10)
		require.True(t, confirm(), "the other voter was not asked")
	})
}

// Of five voters, only one follows. The second request of a round must not count it again.
//
//fault:voter-confirms-twice
func TestVoterConfirmsOncePerRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTransports(t, "a", "b", "c", "d", "e")
		all[0].layer.Leads = func(uint64) bool { return true }
		for i, tr := range all[1:] {
			_, mute := follow(t, tr)
			mute.Store(i > 0)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.False(t, all[0].Confirm(ctx, 7))
	})
}
