package run

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// A withoutRecalls is a backend that only says that it has no capabilities.
type withoutRecalls struct{ backend.Backend }

func (withoutRecalls) Capabilities() capability.Set { return capability.Set{} }

// --on-wanted is a usage error if the signal would never be sent.
func TestOnWantedNeedsRecalls(t *testing.T) {
	f := runFlags{onWanted: signalFlag{signal: 1}}
	err := f.checkRecalls(withoutRecalls{})
	if err == nil || cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), "does not notify holders") {
		t.Errorf("%v, want a usage error", err)
	}
	if err := new(runFlags).checkRecalls(withoutRecalls{}); err != nil {
		t.Errorf("without the flag: %v", err)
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
