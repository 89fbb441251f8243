package fleet

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
)

// A service is a fleet with the default settings, whose replicas each campaign, run a job and
// contend for a mutex.
type service struct {
	*testFleet
	all []*testReplica
}

// newService returns a service without replicas. If keeps is true, each will have a DataDir.
func newService(t *testing.T, keeps bool) *service {
	f := newTestFleet(t, func(c *Config) {
		c.LeaveOnClose, c.MinReplicas = false, 0
		if !keeps {
			c.DataDir = ""
		}
	})
	f.isStrict = true
	return &service{testFleet: f}
}

// run starts a replica and its work, without waiting.
func (s *service) run(c Config) *testReplica {
	r := s.launch(c)
	s.all = append(s.all, r)
	lasting := func(d time.Duration) func(context.Context, lockapi.Token) error {
		return func(ctx context.Context, _ lockapi.Token) error {
			wait.For(ctx, nil, d)
			return nil
		}
	}
	ctx, client := s.t.Context(), r.Client()
	report := client.Job("report", job.Spec{Schedule: job.Every(10 * time.Second), TZ: "UTC"})
	go func() { _ = report.Run(ctx, lasting(time.Second)) }()
	go func() { _ = election.New(client, "scheduler", c.ID).Run(ctx, lasting(time.Hour)) }()
	go func() {
		for wait.For(ctx, nil, time.Second) {
			_ = client.Mutex("invoice").Do(ctx, lasting(200*time.Millisecond))
		}
	}()
	return r
}

// grow starts n replicas together, and waits until the fleet has its shape.
func (s *service) grow(n int) {
	s.t.Helper()
	configs := make([]Config, n)
	for i := range configs {
		configs[i] = s.list()
	}
	for _, c := range configs {
		s.run(c)
	}
	s.settle()
}

// settle waits until every replica is ready, and the fleet has its shape.
func (s *service) settle() (voters []*testReplica) {
	s.t.Helper()
	kit.WaitFor(s.t, "readiness", func() bool {
		return !slices.ContainsFunc(s.all, func(r *testReplica) bool { return r.Ready() != nil })
	})
	return s.awaitShape(s.all, votersDefault, min(len(s.all)-votersDefault, standbys))
}

// stop closes replicas together.
func (s *service) stop(gone ...*testReplica) {
	s.t.Helper()
	s.leave(gone...)
	s.all = without(s.all, gone...)
}

// restart starts a stopped replica again, with its address and any directory.
func (s *service) restart(r *testReplica) *testReplica { return s.run(s.relist(r)) }

func (s *service) relist(r *testReplica) Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = append(s.listed, r.config.Listen)
	return r.config
}

// byRole returns the leader, then the other voters, the standbys and the spares.
func (s *service) byRole() []*testReplica {
	s.t.Helper()
	voters := s.settle()
	rank := func(r *testReplica) int {
		switch status := r.status(); {
		case status.Leader == r.ID():
			return 0
		case slices.Contains(voters, r):
			return 1
		case !status.Fleet.Spare:
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(s.all), func(a, b *testReplica) int { return rank(a) - rank(b) })
}
