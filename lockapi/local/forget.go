//go:build linux || darwin

package local

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

var _ backend.Forgetter = (*Backend)(nil)

// reboot describes what a directory accepts. No holder on this host survives a reboot, and that
// takes longer than a short min hold.
var reboot = lasting.Place{
	Keeps: api.Duration(backend.DefaultTTL), Bound: "that a reboot takes",
	Advice: "local:// loses its state when the host reboots: use a cluster with a DataDir, " +
		"or accept that with ephemeral=true in the URL",
}

// Forgets implements backend.Forgetter.
func (b *Backend) Forgets() string {
	if b.ephemeral {
		return ""
	}
	return reboot.Advice
}

// checkKept returns a refusal if a valid command begins something that must outlast a reboot. A
// session never must, whatever its TTL: its process ends with the host.
func (b *Backend) checkKept(c *api.Command) (refusal api.Result) {
	claim := lasting.Of(c, nil)
	//fault:local-accepts-what-it-forgets true
	if b.ephemeral || claim.Kind == lasting.TTL {
		return refusal
	}
	if why := reboot.Refusal(claim); why != "" {
		refusal.Status = api.StatusLevel
		refusal.SetAdvice(why)
	}
	return refusal
}

// doLimited executes an admitted tick with a limit on attempts. A directory in /run cannot tell a
// reboot from its first use, so no history counts as older than the boot.
func (b *Backend) doLimited(ctx context.Context, c *api.Command) (api.Result, error) {
	booted := c.Clock - api.WallTime(b.uptime())
	explain := schedule.CloseLost(c, max(booted, api.WallTime(b.control.lost.Load())))
	r, err := b.doQueued(ctx, c)
	if explain != nil {
		r = explain(r)
	}
	return r, err
}

// lostUntil returns the latest time at which the state that a reset discards can have started a
// run. After a reboot, that is not the time of the reset: the first tick can come days later, and
// its slot is as new as the tick.
func (c *control) lostUntil(why loss, now time.Time) api.WallTime {
	switch why {
	case lossReboot:
		return min(fsm.TimeOfFloor(api.Token(c.reserved.Load())), api.WallTime(now.UnixNano()))
	case lossDeletion:
		return api.WallTime(now.UnixNano())
	default:
		return 0
	}
}
