package raftpatch

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// An underlay is a pipeline that is always full.
type underlay struct {
	answers chan raft.AppendFuture
	closed  chan struct{}
}

func (u *underlay) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	<-u.closed
	return nil, raft.ErrPipelineShutdown
}
func (u *underlay) Consumer() <-chan raft.AppendFuture { return u.answers }
func (u *underlay) Close() error {
	select {
	case <-u.closed:
	default:
		close(u.closed)
	}
	return nil
}

type answered struct {
	raft.AppendFuture
	success bool
}

func (answered) Request() *raft.AppendEntriesRequest { return new(raft.AppendEntriesRequest) }

func (a answered) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Success: a.success}
}

// Raft reads responses until the first failure. A request that is blocked on the full pipeline then
// fails instead of waiting forever.
func TestPipelineEndsWithAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		under := &underlay{answers: make(chan raft.AppendFuture), closed: make(chan struct{})}
		p := newPipeline(under, &Transport{layer: newStreamLayer(Options{
			CommitIndex: func() uint64 { return 0 }, LastIndex: func() uint64 { return 0 },
		})}, "b")
		sent := make(chan error, 1)
		go func() {
			_, err := p.AppendEntries(new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse))
			sent <- err
		}()
		for _, success := range []bool{true, true, false} {
			if len(sent) > 0 {
				t.Fatal("the request has ended: ", <-sent)
			}
			under.answers <- answered{success: success}
			if got := <-p.Consumer(); got.Response().Success != success {
				t.Fatalf("raft reads %+v", got.Response())
			}
			synctest.Wait()
		}
		select {
		case err := <-sent:
			if err == nil {
				t.Error("it has no error")
			}
		default:
			t.Error("the request waits forever")
			p.Close()
		}
	})
}

// The member receives every request and responds to none, as during one long round trip.
func TestOnlyWritesFillThePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTransports(t, "a")[0]
		a.layer.Options.Dial = func(context.Context, member.ServerAddress) (*transport.Conn, error) {
			here, there := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, there) }()
			return &transport.Conn{Conn: here}, nil
		}
		p, err := a.AppendEntriesPipeline(testAddress("b").Server(), testAddress("b").Raft())
		require.NoError(t, err)
		defer p.Close()
		isSent := func(entries ...*raft.Log) bool {
			sent := make(chan error, 1)
			go func() {
				q := raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, Entries: entries}
				_, err := p.AppendEntries(&q, new(raft.AppendEntriesResponse))
				sent <- err
			}()
			synctest.Wait()
			return len(sent) > 0 && <-sent == nil
		}
		for range 20 {
			require.True(t, isSent(), "an empty request waits for a response")
		}
		for range writesInFlightMax {
			require.True(t, isSent(&raft.Log{Index: 2}), "an entry waits behind empty requests")
		}
		require.False(t, isSent(&raft.Log{Index: 2}), "writes pile up at a slow member")
	})
}
