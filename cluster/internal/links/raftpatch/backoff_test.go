package raftpatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// After an outage of any length, Raft builds its next replication attempt as soon as the member
// responds to heartbeats.
func TestMemberComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		go func() {
			for {
				select {
				case rpc := <-b.Consumer():
					rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
				case <-t.Context().Done():
					return
				}
			}
		}()
		dial := a.layer.Options.Dial
		gone := errors.New("connection refused")
		unreachable := func(context.Context, member.ServerAddress) (*transport.Conn, error) { return nil, gone }
		a.layer.Options.Dial = unreachable
		var removed, deposed atomic.Bool
		locate := a.layer.Locate
		a.layer.Locate = func(id raft.ServerID) (member.ServerAddress, bool) {
			at, known := locate(id)
			return at, known && !removed.Load()
		}
		a.layer.Leads = func(term uint64) bool { return !deposed.Load() && term == 7 }

		entries := heartbeatOf("a", 7)
		entries.PrevLogEntry = 1
		send := func(q *raft.AppendEntriesRequest) error {
			return a.AppendEntries(testAddress("b").Server(), b.LocalAddr(), q, new(raft.AppendEntriesResponse))
		}
		attempt := func() <-chan error {
			ended := make(chan error, 1)
			go func() { ended <- send(entries) }()
			return ended
		}
		isOver := func(attempt <-chan error) bool {
			time.Sleep(time.Second)
			synctest.Wait()
			return len(attempt) > 0
		}
		require.ErrorIs(t, send(entries), gone, "the first attempt")
		second := attempt()
		time.Sleep(time.Hour)
		synctest.Wait()
		if err := send(heartbeatOf("a", 7)); !errors.Is(err, gone) || len(second) > 0 {
			t.Fatalf("a heartbeat: %v, and %d attempts have failed", err, len(second))
		}
		a.layer.Options.Dial = dial
		require.NoError(t, send(heartbeatOf("a", 7)))
		if err := <-second; !errors.Is(err, errReconnected) {
			t.Errorf("after a heartbeat was answered: %v, want a new attempt", err)
		}
		assert.NoError(t, send(entries), "the new attempt")

		// Attempts do not block for a leadership transfer's target until Raft accepts entries
		// again.
		var last atomic.Uint64
		a.layer.LastIndex = last.Load
		a.layer.Options.Dial = unreachable
		a.CloseStreams(testAddress("b").Ref, api.Nonce{})
		if err := send(entries); err == nil {
			t.Fatal("an answer on a closed stream")
		}
		waits := attempt()
		synctest.Wait()
		ended := a.Hurry(testAddress("b").Server())
		require.ErrorIs(t, <-waits, errReconnected)
		for _, then := range []func(){func() {}, ended, func() { last.Add(1) }} {
			waits = attempt()
			if !isOver(waits) {
				t.Fatal("an attempt waits for the successor")
			}
			then()
		}
		require.ErrorIs(t, send(entries), gone)
		waits = attempt()
		if isOver(waits) {
			t.Error("the transfer has ended, and an attempt does not wait")
		}
		a.layer.update(testAddress("b").Server(), (*followerState).release)
		<-waits

		// A node stops waiting when it loses leadership, or when the member is removed.
		for _, end := range []*atomic.Bool{&removed, &deposed} {
			a.layer.failed(testAddress("b").Server())
			ended := attempt()
			synctest.Wait()
			end.Store(true)
			if err := <-ended; err == nil || errors.Is(err, gone) {
				t.Errorf("removed %v, deposed %v: sent: %v", removed.Load(), deposed.Load(), err)
			}
			end.Store(false)
		}
	})
}
