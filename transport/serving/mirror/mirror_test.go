package mirror

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A countingLeader is a node that always leads, and counts its commands.
type countingLeader struct {
	Node      // the rest is not used
	statusErr error
	commands  atomic.Int64
}

func (*countingLeader) Leader() (id, address string)   { return "n1", "" }
func (*countingLeader) LeaderChanges() <-chan struct{} { return nil }

func (n *countingLeader) Status(context.Context) (admin.Status, error) {
	return admin.Status{}, n.statusErr
}

func (n *countingLeader) Do(context.Context, api.Command) (api.Result, error) {
	n.commands.Add(1)
	time.Sleep(time.Millisecond) // otherwise a busy loop would stop virtual time
	return api.Result{Status: api.StatusOK}, nil
}

// A mirror without prefixes commits one command per term, and backs off if it cannot start.
func TestLeaderWithNothingToDo(t *testing.T) {
	for statusErr, most := range map[error]int64{nil: 1, errors.New("no status"): 130} {
		synctest.Test(t, func(t *testing.T) {
			server, err := newServer("redis://127.0.0.1:1/0", slog.New(slog.DiscardHandler))
			assert.NoError(t, err)
			defer server.close()
			node := &countingLeader{statusErr: statusErr}
			m := &Mirror{
				node: node, self: "n1", server: server, log: slog.New(slog.DiscardHandler),
				guarded: newWorklist(nil), published: newWorklist(nil),
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			m.run(ctx)
			assert.Positive(t, node.commands.Load())
			assert.LessOrEqual(t, node.commands.Load(), most)
		})
	}
}

// Nodes report the same guard exactly if their settings have the same effect.
func TestReportedGuard(t *testing.T) {
	report := func(url string, hold time.Duration, prefixes ...string) string {
		server, err := newServer(url, slog.New(slog.DiscardHandler), prefixes...)
		assert.NoError(t, err)
		defer server.close()
		m := &Mirror{server: server, options: Options{Hold: hold}, guarded: newWorklist(nil), published: newWorklist(nil)}
		return m.Report().Guard
	}
	want := "--guard a:,b: --guard-hold 30s in database 0 of r:1"
	assert.Equal(t, want, report("redis://user:secret@r:1", holdDefault, "b:", "a:", "b:"))
	assert.Empty(t, report("redis://r:1", holdDefault))
	assert.NotEqual(t, want, report("redis://r:1/1", holdDefault, "a:", "b:"))
	assert.NotEqual(t, want, report("redis://r:1", holdMax, "a:", "b:"))
	assert.Equal(t, "--guard a: --guard-hold 30s in database 0 of m at s:1,s:2",
		report("redis://s:2,s:1?mode=sentinel&master_name=m", holdDefault, "a:"))
}

// A notice shows neither an encoded owner nor a value that would release the lock.
func TestNotice(t *testing.T) {
	for want, holders := range map[notice][]api.HolderView{
		{token: 5, label: "web for alice", mode: "exclusive"}: {
			{Session: 1, Token: 5, Label: "web", Owner: admin.NotedOwner("~1", "alice", ""), Mode: api.Exclusive},
		},
		{token: 5, label: "app (no session)", mode: "exclusive"}: {
			{Token: 5, Identity: "app", Owner: "secret", ByValue: true, Mode: api.Exclusive},
		},
		{token: 6, label: "b", owner: "import", mode: "permits", permits: 5}: {
			{Session: 1, Token: 6, Label: "b", Owner: "import", Mode: api.Counted, Permits: 2},
			{Session: 2, Token: 5, Label: "a", Mode: api.Counted, Permits: 3},
		},
	} {
		assert.Equal(t, want, noticeOf(&api.LockView{Holders: holders}, 0))
	}
}
