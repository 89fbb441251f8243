package run

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/backend"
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
	if !f.by.Mine || f.by.Key != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, f.ConnectTimeout())
	defer cancel()
	f.request.holdKey, err = f.by.FindKey(ctx, b, int(f.request.need), f.request.names...)
	if err != nil && ctx.Err() != nil {
		return cli.Error(cli.ExitUnavailable, fmt.Errorf("%s: cannot find your hold: %w%s", f.request, err, f.statusHint()))
	}
	return err
}
