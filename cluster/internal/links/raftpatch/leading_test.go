package raftpatch

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// No kind of leader message is sent if the node was deposed while Raft built it.
func TestDeposedLeaderSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		var deposed atomic.Bool
		a.layer.Leads = func(term uint64) bool { return !deposed.Load() && term == 7 }
		a.layer.Leader = func() (uint64, raft.ServerID, raft.ServerAddress) {
			return 7, testAddress("a").Server(), testAddress("a").Raft()
		}
		var received atomic.Int32
		go func() {
			for {
				select {
				case rpc := <-b.Consumer():
					if rpc.Reader != nil {
						if all, err := io.ReadAll(rpc.Reader); err != nil || string(all) != content {
							rpc.Respond(&raft.InstallSnapshotResponse{}, errors.New("incomplete"))
							continue
						}
					}
					if rpc.Command != nil { // otherwise it is from awaitWritten
						received.Add(1)
					}
					rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
				case <-t.Context().Done():
					return
				}
			}
		}()
		id, at := testAddress("b").Server(), testAddress("b").Raft()
		pipeline, err := a.AppendEntriesPipeline(id, at)
		require.NoError(t, err)
		defer pipeline.Close()
		a.Hurry(id)
		entries := func() *raft.AppendEntriesRequest {
			q := heartbeatOf("a", 7)
			q.PrevLogEntry, q.PrevLogTerm, q.Entries = 4, 1, entriesFrom(5, 5)
			return q
		}
		snapshot := func(first func()) error {
			return a.InstallSnapshot(id, at, snapshotOf("a", 7), new(raft.InstallSnapshotResponse), &twoParts{between: first})
		}
		for _, c := range []struct {
			kind string
			send func() error
		}{
			{"entries", func() error { return a.AppendEntries(id, at, entries(), new(raft.AppendEntriesResponse)) }},
			{"pipelined entries", func() error {
				_, err := pipeline.AppendEntries(entries(), new(raft.AppendEntriesResponse))
				return err
			}},
			{"a heartbeat", func() error {
				return a.AppendEntries(id, at, heartbeatOf("a", 7), new(raft.AppendEntriesResponse))
			}},
			{"a snapshot", func() error { return snapshot(func() {}) }},
			{"the rest of a snapshot", func() error { return snapshot(func() { deposed.Store(true) }) }},
			{"TimeoutNow", func() error {
				q := raft.TimeoutNowRequest{RPCHeader: heartbeatOf("a", 7).RPCHeader}
				return a.TimeoutNow(id, at, &q, new(raft.TimeoutNowResponse))
			}},
		} {
			received.Store(0)
			if c.kind != "the rest of a snapshot" {
				if err := c.send(); err != nil {
					t.Errorf("%s of the leader: %v", c.kind, err)
				}
				synctest.Wait()
				if received.Swap(0) != 1 {
					t.Errorf("%s of the leader: not received", c.kind)
				}
				deposed.Store(true)
			}
			if err := c.send(); !errors.Is(err, errDeposed) {
				t.Errorf("%s of a deposed leader: %v", c.kind, err)
			}
			synctest.Wait()
			if received.Load() != 0 {
				t.Errorf("%s of a deposed leader: received", c.kind)
			}
			deposed.Store(false)
		}
	})
}

// A leader sends nothing while its disk stalls, and until another node could replace it. Then it
// continues.
func TestLeaderIsSilentWhileItsDiskStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two := newTransports(t, "a", "b")
		a, b := two[0], two[1]
		stalled := &diskOf(a).stalled
		var received atomic.Int32
		go func() {
			for {
				select {
				case rpc := <-b.Consumer():
					if rpc.Command != nil { // otherwise it is from awaitWritten
						received.Add(1)
					}
					rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
				case <-t.Context().Done():
					return
				}
			}
		}()
		id, at := testAddress("b").Server(), testAddress("b").Raft()
		pipeline, err := a.AppendEntriesPipeline(id, at)
		require.NoError(t, err)
		defer pipeline.Close()
		entries := heartbeatOf("a", 7)
		entries.PrevLogEntry, entries.PrevLogTerm, entries.Entries = 4, 1, entriesFrom(5, 5)
		for kind, send := range map[string]func() error{
			"heartbeat": func() error { return a.AppendEntries(id, at, heartbeatOf("a", 7), new(raft.AppendEntriesResponse)) },
			"entries":   func() error { return a.AppendEntries(id, at, entries, new(raft.AppendEntriesResponse)) },
			"pipeline":  func() error { _, err := pipeline.AppendEntries(entries, new(raft.AppendEntriesResponse)); return err },
		} {
			stalled.Store(true)
			received.Store(0)
			sent := make(chan error, 1)
			go func() { sent <- send() }()
			time.Sleep(time.Second)
			if n := received.Load(); n > 0 || len(sent) > 0 {
				t.Errorf("%s: sent during the stall", kind)
			}
			stalled.Store(false)
			time.Sleep(2 * a.layer.HeartbeatTimeout) // the longest that a follower waits before it campaigns
			if n := received.Load(); n > 0 || len(sent) > 0 {
				t.Errorf("%s: sent before another node could campaign", kind)
			}
			if err := <-sent; err != nil {
				t.Errorf("%s: got %v; want no error", kind, err)
			}
			synctest.Wait()
			if received.Load() != 1 {
				t.Errorf("%s: not received after the stall", kind)
			}
		}
	})
}

// twoParts is a snapshot that is read in two parts, and calls a function in between.
type twoParts struct {
	read    int
	between func()
}

func (p *twoParts) Read(b []byte) (int, error) {
	switch p.read {
	case len(content):
		return 0, io.EOF
	case 0:
		b = b[:1]
	default:
		p.between()
	}
	n := copy(b, content[p.read:])
	p.read += n
	return n, nil
}
