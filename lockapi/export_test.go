package lockapi

import "context"

// DryRun is OneShot.DryRun.
func (a *All) DryRun(ctx context.Context) (DryRunResult, error) { return OneShot{}.DryRun(ctx, a) }
