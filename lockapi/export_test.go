package lockapi

import "context"

// DryRun is oneshot.Client.DryRun.
func (a *All) DryRun(ctx context.Context) (dryRunResult, error) { return oneShot{}.DryRun(ctx, a) }
