package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// describeHolder puts --who, --why and --hold-key into the request.
func (f *runFlags) describeHolder() error {
	f.request.who, f.request.why = f.by.Who(), f.by.Why()
	// LOCKD_HOLD_KEY reaches all of a pipeline's runs, even on backends without manual holds.
	if f.usesCluster() {
		f.request.holdKey = f.by.Key
	}
	return f.by.Check()
}

// findHoldKey puts the saved key into the request, if --mine asks for it. Without a hold of its
// own, run acquires the locks like any other client, unless FindKey refuses that.
func (f *runFlags) findHoldKey(ctx context.Context, b backend.Backend) (err error) {
	ctx, cancel := context.WithTimeout(ctx, f.ConnectTimeout())
	defer cancel()
	if f.by.Mine && f.by.Key == "" {
		f.request.holdKey, err = f.by.FindKey(ctx, b, int(f.request.need), f.request.names...)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: cannot find your hold: %w%s", f.request, err, f.statusHint()))
	case err == nil && f.request.shared && f.request.holdKey != "":
		return f.refuseReaderUnderHold(ctx, b)
	}
	return err
}

// refuseReaderUnderHold fails if a shared run needs a name that its own manual hold has. A hold
// admits no readers, so the script that would later free it would wait for itself. Taking the lock
// exclusively instead would keep other readers out, even after the hold has ended.
func (f *runFlags) refuseReaderUnderHold(ctx context.Context, b backend.Backend) error {
	usable := len(f.request.names)
	for _, name := range f.request.names {
		view, _ := session.Inspect(ctx, b, backend.Query{Name: name}) // the acquire reports an outage
		if !slices.ContainsFunc(view.Locks, func(lock api.LockView) bool { return f.by.KeyOf(&lock) != "" }) {
			continue
		}
		usable--
		if usable < cmp.Or(int(f.request.need), len(f.request.names)) {
			return cli.Error(cli.ExitDeadlock, fmt.Errorf(
				"%q: --shared would wait for your own manual hold: omit --shared to run under the hold", name))
		}
	}
	return nil
}
