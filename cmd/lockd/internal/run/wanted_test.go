package run

import (
	"context"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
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
