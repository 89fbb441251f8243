package locktest

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// A FleetConfig is a [github.com/lockd-io/lockd/cluster/fleet.Config].
type FleetConfig interface {
	// Profile is not for programs to implement or call.
	//
	// Experimental: it can change or be removed in a minor release.
	Profile() (lasting.Fleet, lockapi.Options)
}

// NewFor is [New] for a program that embeds a fleet. The service refuses what a replica with that
// fleet.Config would, with the same errors, and [Service.Client] has the options in its Client.
//
//	locks := locktest.NewFor(t, productionConfig())
//	client := locks.Client() // stops the test if fleet.Open would refuse Client.Require
//
// Only Alone, DataDir, LeaveOnClose, Ephemeral, BootstrapWait and Client are read. Nothing listens,
// DataDir is not touched, and the first lock is granted immediately.
func NewFor(t T, config FleetConfig) *Service {
	s := New(t)
	fleet, options := config.Profile()
	s.fleet, s.options = &fleet, options
	return s
}

// Forgets implements backend.Forgetter.
func (l *link) Forgets() string {
	if l.service.fleet == nil {
		return ""
	}
	return l.service.fleet.Forgets()
}

// doInFleet executes a command as a replica of a cluster that began with the service would.
func (s *Service) doInFleet(ctx context.Context, c api.Command) (r api.Result, err error) {
	//fault:test-kit-accepts-what-the-fleet-refuses false
	if why := s.fleet.Refusal(lasting.Of(&c, nil)); why != "" {
		r.Status = api.StatusLevel
		r.SetAdvice(why)
		return r, nil
	}
	if !s.fleet.Leaves || !schedule.LimitsAttempts(&c) {
		return s.machine.Do(ctx, c)
	}
	return s.machine.DoAfterLoss(c, api.WallTime(s.began.UnixNano()))
}

var _ backend.Forgetter = (*link)(nil)
