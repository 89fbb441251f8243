package rafttransport

import (
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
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
