package run

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A leveled is a backend that only describes itself.
type leveled struct {
	backend.Backend
	recalls bool
	level   api.Level
}

func (b leveled) Capabilities() backend.Capabilities { return backend.Capabilities{Recalls: b.recalls} }

func (b leveled) Status(context.Context) (admin.Status, error) {
	return admin.Status{Level: b.level}, nil
}

// --on-wanted is a usage error wherever the signal would never be sent.
func TestOnWantedNeedsRecalls(t *testing.T) {
	f := runFlags{onWanted: signalFlag{signal: 1}}
	for b, want := range map[leveled]string{
		{level: api.LevelSecond}:               "does not notify holders",
		{recalls: true, level: api.LevelFirst}: "lockd upgrade finalize",
	} {
		err := f.checkRecalls(t.Context(), b)
		if err == nil || cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", b, err)
		}
		if err := new(runFlags).checkRecalls(t.Context(), b); err != nil {
			t.Errorf("%+v, without the flag: %v", b, err)
		}
	}
}

// A lock with a queue is wanted from the start.
func TestOnWantedReachesCommand(t *testing.T) {
	s := newJobService(t)
	waiter := newClient(t, s.Backend)
	var waiting sync.WaitGroup
	t.Cleanup(waiting.Wait)
	b := afterAcquire{s.Another(), func() {
		waiting.Go(func() { _, _ = waiter.Mutex("a").Acquire(t.Context()) })
	}}
	output, err := execute(t, b, "--ttl 1h --on-wanted TERM a", "exec sleep 60")
	wantExit(t, err, output, 143, "")
}

// An afterAcquire backend calls then after each acquire.
type afterAcquire struct {
	backend.Backend
	then func()
}

func (b afterAcquire) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpAcquire {
		defer b.then()
	}
	return b.Backend.Do(ctx, c)
}
