package raftpatch

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// An openPipeline accepts every request, and gets no response.
type openPipeline struct{ raft.AppendPipeline }

func (openPipeline) Consumer() <-chan raft.AppendFuture { return nil }
func (openPipeline) Close() error                       { return nil }

func (openPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	return answered{}, nil
}

// The log ends with entry 7. A pipeline rests only while its member needs nothing.
func TestPipelineRests(t *testing.T) {
	nothing := func(*pipeline) {}
	appendNext := func(p *pipeline) { p.t.Appending(8) }
	hurry := func(p *pipeline) { p.t.Hurry(p.to) }
	failHeartbeat := func(p *pipeline) {
		p.t.layer.Leads = func(uint64) bool { return false }
		_ = p.t.AppendEntries(p.to, "", heartbeatOf("a", 1), new(raft.AppendEntriesResponse))
	}
	delayHeartbeat := func(p *pipeline) {
		p.t.layer.HeartbeatTimeout = lateDivisor * time.Second
		p.t.layer.Options.Dial = func(ctx context.Context, _ member.ServerAddress) (*transport.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		go p.t.AppendEntries(p.to, "", heartbeatOf("a", 1), new(raft.AppendEntriesResponse))
	}
	for name, test := range map[string]struct {
		previous, committed uint64
		before, during      func(*pipeline)
		want                time.Duration
	}{
		"idle":                    {7, 7, nothing, nothing, restMax},
		"an uncommitted entry":    {7, 6, nothing, nothing, 0},
		"a member that lags":      {6, 6, nothing, nothing, 0},
		"a member that lags more": {6, 7, nothing, nothing, 0},
		"an earlier append":       {7, 7, appendNext, nothing, 0},
		"an append":               {7, 7, nothing, appendNext, time.Second},
		"an earlier transfer":     {7, 7, hurry, nothing, 0},
		"a transfer":              {7, 7, nothing, hurry, time.Second},
		"a failed heartbeat":      {7, 7, nothing, failHeartbeat, time.Second},
		"an earlier failure":      {7, 7, failHeartbeat, nothing, 0},
		"a late heartbeat":        {7, 7, delayHeartbeat, nothing, time.Second},
		"a closed pipeline":       {7, 7, nothing, func(p *pipeline) { p.Close() }, time.Second},
		"a closed transport":      {7, 7, nothing, func(p *pipeline) { p.t.Close() }, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPipeline(openPipeline{}, newTransports(t, "a")[0], "b")
			defer p.Close()
			p.t.Appending(7)
			test.before(p)
			defer time.AfterFunc(time.Second, func() { test.during(p) }).Stop()
			began := time.Now()
			q := &raft.AppendEntriesRequest{PrevLogEntry: test.previous, LeaderCommitIndex: test.committed}
			if _, err := p.AppendEntries(q, nil); err != nil || time.Since(began) != test.want {
				t.Errorf("%s: %v after %v of virtual time", name, err, time.Since(began))
			}
		})
	}
}

// Only heartbeats to a resting member wait, and never for longer than one period after the last.
func TestHeartbeatsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStreamLayer(Options{HeartbeatTimeout: 700 * time.Millisecond})
		defer l.Close()
		l.appending = 7
		l.beginRest("resting", 7)
		for i, beat := range []struct {
			to          raft.ServerID
			after, want time.Duration
		}{
			{"busy", 0, 0}, {"busy", 0, 0},
			{"resting", 0, 0}, {"resting", 70 * time.Millisecond, 80 * time.Millisecond}, {"resting", time.Second, 0},
		} {
			time.Sleep(beat.after)
			began := time.Now()
			l.paceHeartbeat(beat.to)
			if waited := time.Since(began); waited != beat.want {
				t.Errorf("heartbeat %d waited for %v of virtual time", i, waited)
			}
		}
	})
}
